package import ArgumentParser
import Glibc
import Host
import Reactor
import Web

/// `tribe restore`: fills a new cluster from a backup.
package struct RestoreCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Fill a running cluster that holds no jobs or durable keys from a backup.",
        discussion: """
            The cluster may have any size and name, but needs the same jobPartitions, and all its nodes must run. The \
            node that is asked needs disk space for all jobs, and copies them to the others afterwards. An interrupted \
            restore can be run again. The token needs the role admin. See docs/restore.md.

            EXAMPLES
              tribe restore shop.backup --url http://10.0.0.1:8080
              tribe restore shop.backup --paused
              zcat shop.backup.gz | tribe restore -
            """)

    @Argument(help: "The backup file, or - for standard input, which needs room for a copy in TMPDIR.")
    var file: String

    @Flag(help: "Restore every queue paused, so that no worker gets a job: for a drill.")
    var paused = false

    @Option(
        help: ArgumentHelp(
            "This one of an older backup's databases 1 to 7 is a cache: restore it as n + 15. Repeatable.",
            valueName: "n"))
    var cache: [Int] = []

    @OptionGroup var options: ClientOptions

    /// Milliseconds beyond --timeout for one piece: the node checks a partition's whole file after its last one.
    private static let pieceTime = 3_600_000
    private static let restartsMax = 3
    /// Microseconds.
    private static let restartPause: UInt32 = 1_000_000

    private struct Refusal: Error {
        let status: Int
        let offset: Int
        let failure: CommandFailure
        /// Whether another try may succeed without the operator's help.
        let mayPass: Bool

        init(_ answer: HTTPTransfer.Response, at offset: Int) {
            status = answer.status
            self.offset = offset
            failure = NodeClient.failure(answer)
            var code: ProblemCode?
            if let problem = try? JSONDocument(answer.body) {
                code = ProblemCode(rawValue: problem.root.member("code")?.string ?? "")
            }
            mayPass = status == 503 && ![.storageFull, .storageFailed, .upgradePending].contains(code)
        }
    }

    package init() {}

    package func validate() throws { try UpgradeCommand.check(caches: cache) }

    package func run() throws {
        try reportingFailures {
            let backup = try BackupFile(file)
            let client = try options.client()
            _ = try backup.check()
            let last = try upload(backup, client)
            guard let document = try? JSONDocument(last), document.root.member("done")?.boolean == true else {
                throw CommandFailure(kind: .negative, message: "the node has not confirmed the restore: run it again")
            }
            if options.json { Terminal.print(json: last) } else { HostProcess.writeToStandardOutput(text(document)) }
            for warning in document.root.strings("warnings") {
                HostProcess.writeToStandardError("tribe: \(Terminal.plain(warning))\n")
            }
            let losses = losses(in: document)
            guard losses.isEmpty else { throw CommandFailure(kind: .negative, message: losses.joined(separator: "\n")) }
        }
    }

    private func losses(in answer: JSONDocument) -> [String] {
        var losses: [String] = []
        if let detail = answer.root.member("losses")?.member("detail")?.string {
            losses.append(
                "the backup is damaged, and was restored without \(Terminal.plain(detail)). An older one may be whole")
        }
        if let lost = answer.root.member("keptEntriesSkipped")?.integer(as: Int.self), lost > 0 {
            losses.append(
                "\(lost) never-evicted entries, such as lists, were left out: raise "
                    + "cache.memory, and restore again into a cluster without jobs")
        }
        guard var diverted = answer.root.member("diverted")?.elements else { return losses }
        while let entry = diverted.next() {
            let keys = entry.count("keys")
            let database = entry.count("database")
            let cache = entry.count("cache")
            losses.append(
                "\(keys) keys of database \(database) did not fit there, and are in the cache \(cache): raise "
                    + "cache.memory or give --cache \(database), and restore again into a cluster without jobs")
        }
        return losses
    }

    /// Returns the answer to the last piece.
    private func upload(_ backup: BackupFile, _ client: NodeClient, restarts: Int = 0) throws -> [UInt8] {
        var last: [UInt8] = []
        let caches = cache.isEmpty ? "" : "&caches=" + cache.map(String.init).joined(separator: ",")
        do {
            try backup.forEachPiece(saying: "restored") { offset, bytes in
                let answer = try client.ask(
                    "POST", "/v1/restore?offset=\(offset)&paused=\(paused)\(caches)",
                    headers: [("Content-Type", "application/octet-stream")], body: bytes, waitingFor: Self.pieceTime)
                guard answer.status == 200 else { throw Refusal(answer, at: offset) }
                last = answer.body
            }
            return last
        } catch let refusal as Refusal where refusal.mayPass && restarts < Self.restartsMax {
            HostProcess.writeToStandardError("tribe: starting over after \(refusal.failure.message)\n")
            usleep(Self.restartPause)
            return try upload(backup, client, restarts: restarts + 1)
        } catch let refusal as Refusal {
            guard refusal.status == 413 || (refusal.status == 409 && refusal.offset > 0) else { throw refusal.failure }
            let advice = "All pieces must reach the same node. If the URL is a load balancer, name one node with --url."
            throw CommandFailure(kind: .negative, message: refusal.failure.message + "\n" + advice)
        }
    }

    private func text(_ answer: JSONDocument) -> String {
        let count = { answer.root.count($0) }
        var text =
            "restored \(count("jobs")) jobs, \(count("settings")) settings and \(count("cacheEntries")) cache entries\n"
        if count("groupKeys") > 0 { text += "restored \(count("groupKeys")) keys of durable databases\n" }
        if count("cacheEntriesSkipped") > 0 {
            text += "left out \(count("cacheEntriesSkipped")) cache entries: expired, without room, or tagged in a "
            text += "cluster of another name\n"
        }
        if paused { text += "all queues are paused: `tribe queues resume NAME` starts one\n" }
        text += "pushes and schedules, if there are any, stay paused until `tribe jobs resume`\n"
        return text + "`tribe status --wait all` returns once the jobs have all their replicas\n"
    }
}
