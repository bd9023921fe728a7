import Web

/// The latest cluster events that this process has seen, kept so that a client can resume its stream. A pure core; each
/// loop has one, and all have the same entries.
package struct ClusterEventLog: Sendable {
    package struct Entry: Equatable, Sendable {
        /// From 1, without a gap.
        package let number: UInt64
        /// The event name: `member`, `roster`, `condition`, `migration`.
        package let name: String
        /// JSON.
        package let data: String

        package init(number: UInt64, name: String, data: String) {
            self.number = number
            self.name = name
            self.data = data
        }
    }

    /// Identifies this run of the node, because each run numbers its events from 1.
    private let start: UInt64
    /// In ascending order. Trimmed in batches, so it may hold more than `entriesMax`.
    private var entries: [Entry] = []
    private var latest: UInt64 = 0

    /// The number of missed events that a client can catch up on.
    private let entriesMax: Int
    static let entriesMax = 1_024

    init(start: UInt64, entriesMax: Int = Self.entriesMax) {
        self.start = start
        self.entriesMax = entriesMax
    }

    /// `entry` follows the latest.
    mutating func append(_ entry: Entry) {
        precondition(entry.number == latest + 1, "event \(entry.number) after \(latest)")
        latest = entry.number
        entries.append(entry)
        if entries.count >= 2 * entriesMax { entries.removeFirst(entries.count - entriesMax) }
    }

    /// The event id for the stream position after `number`.
    func id(_ number: UInt64) -> String { "\(String(start, radix: 16))-\(number)" }

    /// The id of the position after the latest event.
    var latestID: String { id(latest) }

    /// Returns the events after `id`. Returns nil if `id` is from another run of the process, or is so old that some of
    /// those events are gone.
    func entries(after id: Span<UInt8>) -> ArraySlice<Entry>? {
        let text = String(copying: id)
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard parts.count == 2, let number = UInt64(parts[1]), text == self.id(number), number <= latest else {
            return nil
        }
        let missed = latest - number
        guard missed <= UInt64(min(entries.count, entriesMax)) else { return nil }
        return entries.suffix(Int(missed))
    }
}
