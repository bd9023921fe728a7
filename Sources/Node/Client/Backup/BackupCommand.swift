package import ArgumentParser
import Host
import Reactor

/// `tribe backup`: saves a running cluster in one file, or checks such a file.
package struct BackupCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Save all jobs and run-time settings of a running cluster in one file.",
        discussion: """
            The file is replaced only by a complete backup, and only its owner may read it. It holds every job that \
            was acknowledged before the command began. The token needs the role admin. See docs/backup.md.

            EXAMPLES
              tribe backup shop.backup --url http://10.0.0.1:8080
              tribe backup shop.backup --cache
              tribe backup --check shop.backup
            """)

    @Argument(help: "The backup file.")
    var file: String

    @Flag(help: "Add the entries of the cache.")
    var cache = false

    @Flag(help: "Verify the file and list its contents, without asking a node.")
    var check = false

    @OptionGroup var options: ClientOptions

    /// Milliseconds of silence beyond --timeout: the node waits so long for a partition to settle.
    private static let silenceMax = 90_000

    package init() {}

    package func validate() throws {
        if check, cache { throw ValidationError("--check reads the whole file: leave --cache out") }
    }

    package func run() throws {
        try reportingFailures {
            let reader = check ? try BackupFile(file).check() : try download()
            BackupSummary(file, reader).print(asJSON: options.json)
        }
    }

    private func download() throws -> BackupReader {
        guard HostFile.status(of: file)?.isFile ?? true else {
            throw CommandFailure(kind: .usage, message: "\(file) is not a plain file: name one that can be replaced")
        }
        let (client, progress) = (try options.client(), ProgressLine())
        defer { progress.end() }
        var (reader, failure): (BackupReader, (any Error)?) = (BackupReader(), nil)
        do {
            DraftFile.removeLeftover(of: file)
            let draft = try DraftFile(of: file)
            let answer = try client.ask("GET", "/v1/backup?cache=\(cache)", waitingFor: Self.silenceMax) { bytes in
                do {
                    _ = try reader.read(bytes)
                    try draft.append(bytes)
                } catch {
                    failure = error
                }
                let partitions = "\(reader.completePartitions) of \(reader.header?.jobPartitions ?? 0) job partitions"
                progress.show("saved \(partitions), \(ByteText.rounded(reader.count))")
                return failure == nil
            }
            guard answer.status == 200 else { throw NodeClient.failure(answer) }
            try reader.finish()
            try draft.commit()
            return reader
        } catch let error as CommandFailure where failure == nil {
            throw CommandFailure(kind: error.kind, message: "no backup was written: \(error.message)")
        } catch {
            throw CommandFailure(kind: .negative, message: "no backup was written: \(failure ?? error)")
        }
    }
}
