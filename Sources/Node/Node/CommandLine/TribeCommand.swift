import ArgumentParser
import Client
import Reactor
import Settings

/// The program: `tribe dev` and what comes beside it.
struct TribeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tribe",
        abstract: "Cache, job queue, breakers and metrics of a web back end, in one binary.",
        discussion: """
            EXAMPLES
              tribe dev                          one node on 127.0.0.1:8080 and :6380, in memory only
              tribe demo                         a cluster of three nodes on this machine, to try things out
              tribe init shop HOST1 HOST2 HOST3  settings and secrets for three servers
              tribe start --node n1              a node of the cluster described in cluster.json
              tribe config check cluster.json    find mistakes in the settings
              tribe status                       the state of the cluster
              tribe top                          the same and more, updated every second
              tribe cache set a hello            store a value
              tribe jobs enqueue send_email      enqueue a job
              tribe worker --exec ./send-mail    run a command for each job
              tribe redis INCR visits            run any Redis command
              tribe import redis://old:6379      copy a running Redis into the cluster
              tribe breakers                     list circuit breakers
              tribe backup shop.backup           save all jobs and run-time settings in one file
              tribe doctor                       check this machine

            docs/cli.md lists exit codes and environment variables.
            """,
        version: TribeVersion.text,
        subcommands: [
            DevCommand.self, DemoCommand.self, InitCommand.self, StartCommand.self, StatusCommand.self, TopCommand.self,
            MetricsCommand.self, PartitionsCommand.self, CacheCommand.self, BreakersCommand.self, AlertsCommand.self,
            JobsCommand.self, QueuesCommand.self, SchedulesCommand.self, WorkerCommand.self,
            RedisCommand.self, ImportCommand.self, ExportCommand.self,
            ConfigCommand.self, ReloadCommand.self, DrainCommand.self, UndrainCommand.self, BackupCommand.self,
            RestoreCommand.self, TokenCommand.self,
            DoctorCommand.self, HealthCommand.self, VersionCommand.self,
            CompletionsCommand.self,
        ])
}

/// What main.swift calls.
package func runTribe() -> Never {
    if let unknown = UnknownCommand.find(in: Array(CommandLine.arguments.dropFirst())) {
        HostProcess.writeToStandardError(unknown.message)
        HostProcess.endAtOnce(CommandFailure.Kind.usage.rawValue)
    }
    do {
        var command = try TribeCommand.parseAsRoot()
        try command.run()
        try TribeCommand.checkOutput()
        TribeCommand.exit()
    } catch {
        TribeCommand.end(with: error)
    }
}

extension TribeCommand {
    /// A command whose result has not reached whoever asked for it has not succeeded.
    fileprivate static func checkOutput() throws {
        guard let fault = HostProcess.outputFault else { return }
        throw CommandFailure(kind: .negative, message: "the output could not be written: \(fault)").report()
    }

    /// A wrong argument ends the program as a wrong setting does. ArgumentParser would have it end with 64 (EX_USAGE),
    /// and whoever starts nodes had two codes to tell apart that ask for the same: look at what you wrote.
    fileprivate static func end(with error: any Error) -> Never {
        guard exitCode(for: error) == .validationFailure else { exit(withError: error) }
        HostProcess.writeToStandardError(fullMessage(for: error) + "\n")
        exit(withError: ExitCode(2))
    }
}
