internal import DequeModule
import Reactor

/// "Volatile state on leaders, reinitialized after election" (Raft, figure 2), and what a leader needs beyond the
/// paper. On others it is empty.
struct Leadership: Hashable, Sendable {
    /// All members but this one, sorted.
    var followers: [RaftProgress] = []
    /// The first entry of the leader's term. Once it is committed, the leader knows all that is.
    var firstIndex = LogIndex.zero
    /// The number of the last message sent to any follower.
    var number: UInt64 = 0
    var heartbeatAt = MonotonicTime.zero
    /// Each follower is to get a message, whether there is anything to send or not.
    var isHeartbeatDue = false
    var recent = RecentEntries()
    /// Counts only this leader's own entries.
    var uncommittedBytes = 0
    var reads = ReadRounds()
    /// Nil while there is something to replicate.
    var idlePeriod: IdlePeriod?
    var transfer: Transfer?
    /// When the preferred leader may be asked to lead again.
    var transferAgainAt = MonotonicTime.zero

    struct Transfer: Hashable, Sendable {
        let to: RaftMember
        let endsAt: MonotonicTime
        /// It was told to lead.
        var isTold = false
    }

    func followerIndex(of member: RaftMember) -> Int? { followers.firstIndex { $0.member == member } }
}

/// Entries that a leader has appended and that its followers are about to receive. Without them it would have to read
/// each entry back from its store, and wait for it to be written there.
struct RecentEntries: Hashable, Sendable {
    private var entries: Deque<RaftEntry> = []
    private var bytes = 0

    mutating func append(_ entry: RaftEntry) {
        entries.append(entry)
        bytes += entry.size
    }

    /// The entries from `first` on, as many as go into a message. Nil: they are not here.
    func message(from first: LogIndex, through last: LogIndex, bytesMax: Int) -> [RaftEntry]? {
        guard let start = entries.first?.index, start <= first else { return nil }
        var message: [RaftEntry] = []
        var size = 0
        for entry in entries.dropFirst(Int(first.rawValue - start.rawValue)) {
            size += entry.size
            guard entry.index <= last, message.isEmpty || size <= bytesMax,
                message.count < RaftMessage.entriesMax
            else { break }
            message.append(entry)
        }
        return message
    }

    /// The size of those after `index`, up to `last`.
    func size(after index: LogIndex, through last: LogIndex) -> Int {
        guard let start = entries.first?.index else { return 0 }
        let from = index < start ? 0 : Int(index.rawValue - start.rawValue) + 1
        return entries.dropFirst(from).prefix { $0.index <= last }.reduce(0) { $0 + $1.size }
    }

    /// Drops what all followers have, and the oldest committed entries if there are too many.
    mutating func trim(acknowledged: LogIndex, committed: LogIndex, bytesMax: Int) {
        while let first = entries.first, first.index <= committed, first.index <= acknowledged || bytes > bytesMax {
            entries.removeFirst()
            bytes -= first.size
        }
    }
}
