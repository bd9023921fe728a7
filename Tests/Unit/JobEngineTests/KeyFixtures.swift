import Reactor
import TestSupport
import Testing

@testable import JobEngine

extension UpgradedMachine {
    /// Sets the given members of a key's override.
    @discardableResult
    func override(_ key: String, concurrency: Int? = nil, rate: JobRate? = nil, isPaused: Bool? = nil) throws
        -> JobAnswer
    {
        let members: [KeyChange.Member?] = [
            concurrency.map { _ in .concurrency }, rate.map { _ in .rate }, isPaused.map { _ in .pause },
        ]
        var change = KeyChange(queue: "q", key: key, author: "ada", members.compactMap(\.self))
        change.limit = JobLimit(concurrency: concurrency, rate: rate)
        change.isPaused = isPaused ?? false
        return try apply(.setKey(change))
    }

    func reset(_ key: String) throws {
        try apply(.setKey(KeyChange(queue: "q", key: key, KeyChange.Member.allCases)))
    }

    func keys(_ selection: KeyQuery.Selection, limit: Int = 100) throws -> KeyPage {
        let answer = try machine.answer(.keys(KeyQuery(queue: "q", selection, limit: limit)))
        return if case .keys(let page) = try JobAnswer(reading: answer.bytes.span) { page } else { KeyPage() }
    }

    func key(_ name: String) throws -> KeyDetails? { try keys(.one(name)).keys.first }

    /// So many jobs of one key, whose type is the key.
    @discardableResult
    func enqueue(_ count: Int, of key: String, _ limit: JobLimit = JobLimit(concurrency: 2)) throws -> [JobID] {
        try enqueue(Array(repeating: .keyed(key, limit), count: count))
    }

    var isSound: Bool { (try? JobDamage(in: machine.database).isEmpty) == true }
}

extension NewJob {
    /// A job of the key `k`, which may spend 100 a second.
    static func costing(_ cost: Int, priority: UInt8 = 5) -> NewJob {
        var job = keyed("k", JobLimit(rate: JobRate(count: 100, per: 1_000)))
        job.plan?.limit?.cost = cost
        job.priority = priority
        return job
    }
}
