import ArgumentParser
import Reactor

extension JobsCommand {
    struct Begin: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Start the job queues without waiting for other nodes.",
            discussion: """
                Queues start by themselves once all nodes of the cluster have been up at the same time. Use this if a \
                node will not arrive soon; it can join later. Never leave out a node that has had jobs: they cannot be \
                merged with the new ones. The token needs the role admin.

                After a start, queues that only this node votes on also wait until it has heard another node. If this \
                node's data directory is the latest, name all others to end that wait.

                EXAMPLES
                  tribe jobs begin --without n3
                """)

        @Option(
            name: .customLong("without"),
            help: ArgumentHelp("Node not to wait for. May be repeated.", valueName: "node"))
        var nodes: [String]

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                try JobsCommand.postAction("begin", options, "jobs have begun without \(nodes.joined(separator: ", "))")
                {
                    $0.array("without") { json in for node in nodes { json.string(node) } }
                }
            }
        }
    }

    struct Recover: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Restart queues and durable databases that have lost most of their replicas.",
            discussion: """
                They go on from the best replica left, or empty if there is none. Jobs may be lost, and so may \
                confirmed writes to durable databases. Make sure that an unreachable node is stopped. The token needs \
                the role admin.

                EXAMPLES
                  tribe jobs recover n3 --accept-loss
                """)

        @Argument(help: "Id of the node; list all of them if several are lost.")
        var nodes: [String]

        @Flag(help: "Confirm that jobs and database writes which only these nodes had are lost.")
        var acceptLoss = false

        @OptionGroup var options: ClientOptions

        func validate() throws {
            guard acceptLoss else {
                throw ValidationError(
                    "jobs and writes to durable databases that only \(nodes.joined(separator: ", ")) had "
                        + "will be lost: confirm with --accept-loss")
            }
        }

        func run() throws {
            try reportingFailures {
                let words = "the queues of \(nodes.joined(separator: ", ")) take jobs again"
                try JobsCommand.postAction("recover", options, words) { json in
                    json.array("nodes") { json in for node in nodes { json.string(node) } }
                    json.member("acceptLoss", acceptLoss)
                }
            }
        }
    }

    struct Salvage: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Restart queues from a damaged file that is their last replica.",
            discussion: """
                Keeps the jobs that can still be read. Ask the node that has the file; large files need a longer \
                --timeout. The token needs the role admin.

                EXAMPLES
                  tribe jobs salvage --url http://10.0.0.3:8080 --timeout 10m
                """)

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let answer = try options.client().request("POST", "/v1/cluster/jobs/salvage")
                guard let document = try? JSONDocument(answer.body) else { return Terminal.print(json: answer.body) }
                if options.json { Terminal.print(json: answer.body) } else { printSummary(of: document) }
                let failures = document.root.strings("failures")
                guard failures.isEmpty else {
                    throw CommandFailure(kind: .negative, message: failures.joined(separator: "\n"))
                }
            }
        }

        private func printSummary(of document: JSONDocument) {
            let count = { document.root.member($0)?.integer(as: Int.self) ?? 0 }
            HostProcess.writeToStandardOutput("\(count("salvaged")) jobs salvaged, \(count("lost")) lost\n")
            JobsCommand.printLosses(in: document)
            for note in document.root.strings("notes") {
                HostProcess.writeToStandardOutput(Terminal.plain(note) + "\n")
            }
        }
    }

    private static func postAction(
        _ word: String, _ options: ClientOptions, _ done: String, _ members: (inout JSONWriter) -> Void
    ) throws {
        var json = JSONWriter()
        json.object(members)
        let answer = try options.client().send("POST", "/v1/cluster/jobs/\(word)", json.bytes)
        guard !options.json else { return Terminal.print(json: answer.body) }
        HostProcess.writeToStandardOutput(done + "\n")
        if let document = try? JSONDocument(answer.body) { printLosses(in: document) }
    }

    private static func printLosses(in document: JSONDocument) {
        if document.root.member("lacksLatest")?.boolean == true {
            HostProcess.writeToStandardOutput("the last changes before the damage could not be read, and may be lost\n")
        }
        for (name, fate) in [("lostDatabases", "is lost"), ("rewoundDatabases", "may lack its latest writes")] {
            guard var numbers = document.root.member(name)?.elements else { continue }
            while let number = numbers.next() {
                HostProcess.writeToStandardOutput("database \(number.integer(as: Int.self) ?? 0) \(fate)\n")
            }
        }
    }
}
