import Cluster
import Host
import JobEngine
import Reactor
import Web

// The job plane for handlers that take several steps. They run as tasks on the loop of their connection.

extension JobService {
    /// Sends all at once. The replies are in the order of the commands.
    nonisolated func run(_ commands: [(JobCommand, JobPartitionID)], time: UInt64) async -> [JobReply] {
        await replies(to: commands) { run($0, in: $1, on: loop, time: time, completion: $2) }
    }

    nonisolated func ask(_ queries: [(JobQuery, JobPartitionID)], time: UInt64) async -> [JobReply] {
        await replies(to: queries) { ask($0, in: $1, on: loop, time: time, completion: $2) }
    }

    private nonisolated func replies<Work>(
        to all: [(Work, JobPartitionID)], _ send: (Work, JobPartitionID, @escaping @Sendable (JobReply) -> Void) -> Void
    ) async -> [JobReply] {
        await withCheckedContinuation { waiter in
            let replies = Collected<(Int, JobReply)>(from: all.count) { replies in
                waiter.resume(returning: replies.sorted { $0.0 < $1.0 }.map(\.1))
            }
            for (place, (work, partition)) in all.enumerated() { send(work, partition) { replies.add([(place, $0)]) } }
        }
    }

    /// The rules of those zones that this machine knows.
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

    /// The replies of `partitions`, or of all.
    func askEach(_ query: JobQuery, of partitions: [JobPartitionID]? = nil) async -> [JobReply] {
        await jobs.ask((partitions ?? jobs.partitions).map { (query, $0) }, time: time)
    }
}

extension JobReply {
    /// Throws the problem that any other reply is.
    var answer: JobAnswer {
        get throws {
            if let problem = Problem(self) { throw problem }
            guard case .answer(let answer) = self else { throw Problem.unexpectedAnswer }
            return answer
        }
    }
}

extension Problem {
    /// From a peer of another version.
    static let unexpectedAnswer = Problem(
        .internalError, "The node that keeps these jobs gave an unexpected answer.")

    /// A member of the body is wrong in a way that took a lookup to find.
    init(member pointer: String, _ detail: String) {
        self.init(
            .invalidBody, "The body is valid JSON, but not what this route expects.",
            faults: [Fault(pointer: pointer, detail: detail)])
    }
}
