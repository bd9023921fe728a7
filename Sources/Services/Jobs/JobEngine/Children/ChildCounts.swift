import Cluster
import Reactor

/// The children of one job by their outcomes. A finished child still counts after it is removed.
package struct ChildCounts: Hashable, Sendable {
    package var unfinished = 0
    package var completed = 0
    package var dead = 0
    package var cancelled = 0

    package init() {}

    subscript(state: JobState) -> Int {
        get { self[keyPath: Self.member(for: state)] }
        set { self[keyPath: Self.member(for: state)] = newValue }
    }

    private static func member(for state: JobState) -> WritableKeyPath<Self, Int> {
        switch state {
        case .scheduled, .ready, .held, .leased, .retrying: \.unfinished
        case .completed: \.completed
        case .dead: \.dead
        case .cancelled: \.cancelled
        }
    }

    func write(to writer: inout WireWriter) {
        for count in [unfinished, completed, dead, cancelled] { writer.append(count: count) }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        unfinished = try reader.count()
        completed = try reader.count()
        dead = try reader.count()
        cancelled = try reader.count()
    }
}

extension JobStep {
    /// Ends a join. All copies must write the same bytes, so the result's layout never changes.
    mutating func end(with counts: ChildCounts, at time: WallTime) {
        state = .notified
        at = time
        result = Array(
            #"{"completed":\#(counts.completed),"dead":\#(counts.dead),"cancelled":\#(counts.cancelled)}"#.utf8)
    }
}

extension JobID {
    private static let parentPrefix = "parent:"

    /// The last tag of its children and follow-ups.
    package var parentTag: String { Self.parentPrefix + description }

    init?(parentTag tag: String) {
        guard tag.hasPrefix(Self.parentPrefix) else { return nil }
        self.init(String(tag.dropFirst(Self.parentPrefix.count)))
    }
}
