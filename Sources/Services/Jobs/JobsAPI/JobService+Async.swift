import Cluster
import Host
import JobEngine
import Reactor
import Web

// Async wrappers for handlers that take several steps. Such handlers run as tasks on their connection's loop.

extension JobService {
    /// Sends all commands at once, and returns the replies in the same order.
    nonisolated func run(_ commands: [(JobCommand, JobPartitionID)], time: Interval) async -> [JobReply] {
        await replies(to: commands) { run($0, in: $1, on: loop, time: time, completion: $2) }
    }

    nonisolated func ask(_ queries: [(JobQuery, JobPartitionID)], time: Interval) async -> [JobReply] {
        await replies(to: queries) { ask($0, in: $1, on: loop, time: time, completion: $2) }
    }

    private nonisolated func replies<Work>(
        to all: [(Work, JobPartitionID)], _ send: (Work, JobPartitionID, @escaping @Sendable (JobReply) -> Void) -> Void
    ) async -> [JobReply] {
        await withCheckedContinuation { waiter in
            let replies = Collected<(Int, JobReply)>(from: all.count) { replies in
                waiter.resume(returning: replies.sorted { $0.0 < $1.0 }.map(\.1))
            }
            for (index, (work, partition)) in all.enumerated() { send(work, partition) { replies.add([(index, $0)]) } }
        }
    }

    /// Loads the rules of the named time zones, leaving out any that this machine lacks.
    func zones(_ names: Set<String>) async -> [String: ZoneRules] {
        await awaitCallback { done in loop.offload({ ZoneRules.read(names) }, completion: done) }
    }
}

extension JobExchange {
    func perform(_ body: @escaping @Sendable () async throws -> Void) { exchange.perform(body) }

    func run(_ command: JobCommand, in partition: JobPartitionID) async throws -> JobAnswer {
        try await jobs.run([(command, partition)], time: time)[0].answer
    }

    func ask(_ query: JobQuery, in partition: JobPartitionID) async throws -> JobAnswer {
        try await jobs.ask([(query, partition)], time: time)[0].answer
    }

    /// Sends the query to each of `partitions`, or to all partitions by default.
    func askEach(_ query: JobQuery, of partitions: [JobPartitionID]? = nil) async -> [JobReply] {
        await jobs.ask((partitions ?? jobs.partitions).map { (query, $0) }, time: time)
    }
}

extension JobReply {
    /// The successful answer. Any other reply is thrown as a `Problem`.
    var answer: JobAnswer {
        get throws {
            if let problem = Problem(self) { throw problem }
            guard case .answer(let answer) = self else { throw Problem.unexpectedAnswer }
            return answer
        }
    }
}

extension Problem {
    /// An answer did not match its request, which can happen if the peer runs another version.
    static let unexpectedAnswer = Problem(
        .internalError, "The node that keeps these jobs gave an unexpected response.")

    /// Reports an invalid member of the body that was detected by a lookup, after parsing.
    init(member pointer: String, _ detail: String) {
        self.init(
            .invalidBody, "\(detail.prefix(1).uppercased())\(detail.dropFirst()).",
            errors: [Failure(pointer: pointer, detail: detail)])
    }
}
