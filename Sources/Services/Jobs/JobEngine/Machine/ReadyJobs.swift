/// The number of jobs of one queue and type that became ready. Used to wake waiting workers.
package struct ReadyJobs: Hashable, Sendable {
    package let queue: String
    package let type: String
    package var count: Int

    package init(queue: String, type: String, count: Int) {
        self.queue = queue
        self.type = type
        self.count = count
    }

    /// The queue may have any number of ready jobs, of any type.
    package init(anyIn queue: String) { self.init(queue: queue, type: "", count: .max) }

    /// No job has the empty type.
    var isAny: Bool { type.isEmpty }
}

/// Counts ready jobs by queue and type, in order of first appearance.
struct ReadyList {
    private struct Key: Hashable {
        let queue: String
        let type: String
    }

    private(set) var all: [ReadyJobs] = []
    private var indexes: [Key: Int] = [:]

    /// Puts these types of a queue, which are all listed, into the given order.
    mutating func arrange(_ types: [String], of queue: String) {
        // Swift takes two encodings of one name as equal, where the tables have two types.
        var seen: Set<Int> = []
        let old = types.compactMap { indexes[Key(queue: queue, type: $0)] }.filter { seen.insert($0).inserted }
        for (index, jobs) in zip(old.sorted(), old.map { all[$0] }) {
            all[index] = jobs
            indexes[Key(queue: queue, type: jobs.type)] = index
        }
    }

    mutating func add(_ count: Int, queue: String, type: String) {
        // Most jobs of a transaction are of one kind.
        if let latest = all.last, latest.type == type, latest.queue == queue {
            all[all.count - 1].count += count
            return
        }
        let key = Key(queue: queue, type: type)
        if let index = indexes[key] {
            all[index].count += count
        } else {
            indexes[key] = all.count
            all.append(ReadyJobs(queue: queue, type: type, count: count))
        }
    }
}
