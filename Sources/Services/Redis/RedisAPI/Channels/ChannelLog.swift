import DequeModule
import Web

/// One loop's index of the kept entries. A pure core.
///
/// Entries get consecutive *numbers*, which only this loop knows. A position is *known* if it names a kept entry or
/// the oldest one's predecessor: then all that follows it is here. Comparing positions could not tell that, because
/// the log may have been emptied in between.
struct ChannelLog {
    struct Change: Sendable {
        /// Entries before this position have been trimmed.
        var oldest = ""
        /// If set, the log is emptied first, and then knows only this position, or none if that is empty.
        var restartsAt: String?
        var entries: [ChannelEntry] = []
        /// The stored log had no later entry.
        var reachesEnd = false
    }

    private struct Channel {
        var numbers: Deque<Int> = []
        var lastRevocation = 0
    }

    private var entries: Deque<ChannelEntry> = []
    /// The oldest entry's predecessor.
    private var basePosition = ""
    private(set) var baseNumber = 0
    private var numbers: [String: Int] = [:]
    private var channels: [ChannelName: Channel] = [:]

    var newestNumber: Int { baseNumber + entries.count }
    var newestPosition: String { entries.last?.position ?? basePosition }

    /// Nil if the position is unknown.
    func number(of position: String) -> Int? {
        position == basePosition && !position.isEmpty ? baseNumber : numbers[position]
    }

    subscript(number: Int) -> ChannelEntry { entries[number - baseNumber - 1] }

    func isRevoked(_ names: [ChannelName], after number: Int) -> Bool {
        names.contains { (channels[$0]?.lastRevocation ?? 0) > number }
    }

    /// The first event or revocation of these channels after `number`.
    func next(of names: [ChannelName], after number: Int) -> Int? {
        guard number < newestNumber else { return nil }
        var next: Int?
        for name in names {
            guard let found = channels[name]?.numbers.first(above: number) else { continue }
            next = min(found, next ?? found)
        }
        return next
    }

    mutating func apply(_ change: Change) {
        if let position = change.restartsAt {
            self = ChannelLog()
            basePosition = position
        }
        for entry in change.entries { append(entry) }
        guard let oldest = numbers[change.oldest] else { return }
        while baseNumber + 1 < oldest { removeOldest() }
    }

    private mutating func append(_ entry: ChannelEntry) {
        entries.append(entry)
        let number = newestNumber
        numbers[entry.position] = number
        guard let name = entry.channel else { return }
        channels[name, default: Channel()].numbers.append(number)
        if entry.kind == .revoke { channels[name]?.lastRevocation = number }
    }

    private mutating func removeOldest() {
        let entry = entries.removeFirst()
        basePosition = entry.position
        baseNumber += 1
        numbers[entry.position] = nil
        guard let name = entry.channel else { return }
        channels[name]?.numbers.removeFirst()
        if channels[name]?.numbers.isEmpty == true { channels[name] = nil }
    }
}

extension Deque<Int> {
    /// A binary search. The numbers must ascend.
    fileprivate func first(above number: Int) -> Int? {
        var range = 0..<count
        while !range.isEmpty {
            let middle = range.lowerBound + range.count / 2
            range = self[middle] > number ? range.lowerBound..<middle : middle + 1..<range.upperBound
        }
        return range.lowerBound < count ? self[range.lowerBound] : nil
    }
}
