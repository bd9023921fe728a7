package import ArgumentParser
import Host
import Reactor

/// `tribe backup`: saves a running cluster in one file, or checks such a file.
package struct BackupCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Save all jobs, durable databases and run-time settings in one file.",
        discussion: """
            The file is replaced only by a complete backup, and only its owner may read it. It holds every job that \
            was acknowledged before the command began. A pipe verifies no payloads: run --check afterwards. The \
            token needs the role admin. See docs/backup.md.

            EXAMPLES
              tribe backup shop.backup --url http://10.0.0.1:8080
              tribe backup shop.backup --cache
              set -o pipefail; tribe backup - | gzip > shop.backup.gz
              tribe backup --check shop.backup
              tribe backup --unconfirmed shop.backup && scp shop.backup vault: &&
                tribe backup --confirm
            """)

    @Argument(help: "The backup file, or - for standard output; with --check, for standard input.")
    var file: String?

    @Flag(help: "Add the entries of the cache.")
    var cache = false

    @Flag(help: "Verify the file and list its contents, without asking a node.")
    var check = false

    @Flag(help: "Do not let it count for the alert backup-overdue until you run --confirm.")
    var unconfirmed = false

    @Flag(help: "Make no backup, but tell the cluster that one has been stored safely.")
    var confirm = false

    @OptionGroup var options: ClientOptions

    /// Milliseconds of silence beyond --timeout: the node waits so long for a partition to settle.
    private static let silenceMax = 90_000
    private static let confirmationPath = "/v1/backup/finished"

    package init() {}

    package func validate() throws {
        if confirm, file != nil || cache || check || unconfirmed {
            throw ValidationError("--confirm makes no backup: leave out the file, --cache, --check and --unconfirmed")
        }
        if !confirm, file == nil { throw ValidationError("Missing expected argument '<file>'") }
        if check, unconfirmed { throw ValidationError("--check asks no node: leave --unconfirmed out") }
        if check, cache { throw ValidationError("--check reads the whole file: leave --cache out") }
        if isPiped, HostProcess.isTerminal(descriptor: 1) {
            throw ValidationError("a backup is no text: send it to a pipe or a file")
        }
    }

    private var isPiped: Bool { file == "-" && !check }

    package func run() throws {
        try reportingFailures {
            guard let file else { return try sendConfirmation() }
            let contents = check ? try BackupFile(file).inspect() : try download(to: file)
            if let damage = contents.damage() { throw CommandFailure(kind: .negative, message: damage) }
            for warning in contents.warnings { HostProcess.writeToStandardError("tribe: \(warning)\n") }
            let summary = contents.text(asJSON: options.json)
            if isPiped { HostProcess.writeToStandardError(summary) } else { HostProcess.writeToStandardOutput(summary) }
        }
    }

    /// Renaming a draft over a link would replace the link, and leave its target as it was.
    private func makeDraft(of file: String) throws -> AtomicFile {
        try AtomicFile(claiming: try HostFile.resolvingLinks(file))
    }

    private func pipe(_ bytes: Span<UInt8>) throws {
        HostProcess.writeToStandardOutput(Array(span: bytes))
        if let reason = HostProcess.outputError { throw HostFile.Failure(path: "standard output", reason: reason) }
    }

    /// A damaged backup must not replace an older one, but it may be the best copy of the rest.
    private func verifyAndCommit(_ draft: AtomicFile, as file: String) throws -> BackupSummary {
        let summary = try BackupFile(draft, named: file).inspect()
        let aside = try HostFile.resolvingLinks(file) + ".damaged"
        if let damage = summary.damage(keptAs: aside) {
            try draft.commit(as: aside)
            throw CommandFailure(kind: .negative, message: damage)
        }
        try draft.commit()
        return summary
    }

    private func sendConfirmation() throws {
        _ = try options.client().request("POST", Self.confirmationPath)
        HostProcess.writeToStandardOutput(options.json ? "{\"confirmed\":true}\n" : "the backup counts as made\n")
    }

    private func tryToConfirm(to client: NodeClient) {
        let status = (try? client.ask("POST", Self.confirmationPath))?.status
        guard status != 204 else { return }
        HostProcess.writeToStandardError("tribe: the backup is complete, but the cluster could not note its time\n")
    }

    private func download(to file: String) throws -> BackupSummary {
        guard isPiped || HostFile.status(of: file)?.isFile ?? true else {
            throw CommandFailure(kind: .usage, message: "\(file) is not a plain file: name one that can be replaced")
        }
        let verdict = isPiped ? "the output is no whole backup" : "no backup was written"
        let client = try options.client()
        let progress = ProgressLine()
        defer { progress.end() }
        var reader: BackupReader = BackupReader()
        var failure: (any Error)?
        do {
            let draft = isPiped ? nil : try makeDraft(of: file)
            let answer = try client.ask(
                "GET", "/v1/backup?cache=\(cache)", headers: [("X-Tribe-Confirm", "later")], waitingFor: Self.silenceMax
            ) { bytes in
                do {
                    _ = try reader.read(bytes)
                    if let draft { try draft.append(bytes) } else { try pipe(bytes) }
                } catch {
                    failure = error
                }
                let partitions = "\(reader.completePartitions) of \(reader.header?.jobPartitions ?? 0) job partitions"
                progress.show("saved \(partitions), \(ByteText.rounded(reader.count))")
                return failure == nil
            }
            guard answer.status == 200 else { throw NodeClient.failure(answer) }
            try reader.finish()
            progress.end()
            let summary = try draft.map { try verifyAndCommit($0, as: file) } ?? BackupSummary(file, reader)
            if !unconfirmed { tryToConfirm(to: client) }
            return summary
        } catch let error as CommandFailure where failure == nil {
            throw CommandFailure(kind: error.kind, message: "\(verdict): \(error.message)")
        } catch {
            throw CommandFailure(kind: .negative, message: "\(verdict): \(failure ?? error)")
        }
    }
}
