import ArgumentParser
import CacheEngine
import Client
import Host
import Logging
import Reactor
import Settings

/// A command that is a node until somebody stops it.
enum NodeProcess {
    /// Starts a node, prints `welcome`, and ends the process when the node has ended. Throws the exit code if it does
    /// not start: 2 if it may not with these settings, 1 if it cannot. `log`: how lines look; nil: as standard error is
    /// a terminal or not.
    static func run(
        _ reading: SettingsReading, _ reader: SettingsReader, log: NodeLogHandler.Style? = nil,
        welcome: (NodeRuntime) -> String
    ) throws -> Never {
        CrashReport.install(version: TribeVersion.text)
        HostProcess.makeThreadsForFiles()
        HostProcess.keepNewFilesPrivate()
        let style = log ?? .standard
        let writer = try LogWriter { dropped in
            style.line(.warning, "log lines were dropped: nobody read them", [("lines", "\(dropped)")])
        }
        LoggingSystem.bootstrap { _ in NodeLogHandler(style: style, write: writer.write) }
        let logger = Logger(label: "tribe")
        let runtime: NodeRuntime
        do {
            runtime = try start(reading, reader, logger)
        } catch {
            finish(writer)
            throw error
        }
        if reading.settings.insecure {
            let isOpen = reading.settings.tokensFile == nil || reading.settings.secretFile == nil
            let effect = isOpen ? "anyone who can connect has full access" : "public addresses need no TLS"
            logger.warning("insecure is set: \(effect)")
        }
        runtime.announce()
        HostProcess.writeToStandardOutput(welcome(runtime))
        let code = runtime.waitForEnd()
        finish(writer)
        HostProcess.endAtOnce(code)
    }

    /// Waits for the last lines of the log, but not for a reader that never comes.
    private static func finish(_ writer: LogWriter) {
        _ = Polling(for: lastLinesTime).until { _ in writer.isIdle }
    }

    /// Milliseconds.
    private static let lastLinesTime = 1_000

    private static func isPortTaken(_ error: any Error) -> Bool {
        error is PortClaim.Taken || (error as? UVError)?.isAddressInUse == true
    }

    private static func start(
        _ reading: SettingsReading, _ reader: SettingsReader, _ logger: Logger
    ) throws -> NodeRuntime {
        let refusals = StartRefusals(reading: reading, sources: reader.sources)
        do {
            let files = try NamedFiles(of: reading, reader.sources)
            try refusals.checkAddresses()
            let runtime = try NodeRuntime(settings: reading.settings, files: files, logger: logger)
            if reader.sources.file != nil || files.tokens != nil || files.tls != nil {
                runtime.watchSettings(reading, reader)
            }
            return runtime
        } catch let errors as SettingErrors {
            throw refuse(errors.all)
        } catch DataDirectory.Failure.changed(let changed) {
            throw refuse(
                changed.map { setting, recorded in
                    SettingError(
                        reading.place(of: setting, reader.sources),
                        "\(setting.key) was fixed at \(recorded) when the node first started",
                        hint: "Write \(recorded) again, or start with another dataDir")
                })
        } catch DataDirectory.Failure.registryLost {
            throw refuse([refusals.lostRegistry])
        } catch DataDirectory.Failure.peersWithoutSecret {
            throw refuse([refusals.peersWithoutSecret])
        } catch DataDirectory.Failure.ofAnotherNode(let id) {
            let place = reading.place(of: reading.table["dataDir"], reader.sources)
            throw refuse([SettingError(place, "the folder belongs to node \(id)", hint: "Give each node its own: {id}")]
            )
        } catch DataDirectory.Failure.moved(let address, let generation) {
            throw refuse([
                SettingError(
                    reading.place(of: reading.table["generation"], reader.sources),
                    "the data directory belongs to the node at \(address), and some of its peers are in this file",
                    hint:
                        "If the node has moved, write \(generation + 1). If it is a copy, give all nodes new addresses"
                )
            ])
        } catch {
            logger.error("cannot start", metadata: ["reason": "\(explain(error))"])
            throw ExitCode(isPortTaken(error) ? 2 : 1)
        }
    }

    private static func refuse(_ errors: [SettingError]) -> ExitCode {
        HostProcess.writeToStandardError(errors.map { "tribe: \($0)\n" }.joined())
        return ExitCode(2)
    }

    private static func explain(_ error: any Error) -> String {
        switch error {
        case let error as PortClaim.Taken:
            "\(error); stop it, or choose another port"
        case let error as UVError where error.isAddressInUse:
            "\(error.operation): another process listens there; stop it, or choose another port"
        case let error as UVError where error.isPermissionDenied:
            "\(error.operation): permission denied; choose a port above 1023"
        case CacheError.noAddressSpace(let bytes):
            "cannot reserve \(bytes >> 30) GiB of address space for the cache (ulimit -v, or vm.overcommit_memory=2)"
        case DataDirectory.Failure.unusable(let failure):
            "dataDir: \(failure)"
        case DataDirectory.Failure.inUse(let path):
            "dataDir: another process uses \(path)"
        case DataDirectory.Failure.unreadable(let path, let reason):
            "dataDir: \(path) cannot be read and was left as it is: \(reason)"
        default:
            "\(error)"
        }
    }
}
