import Cluster
import Reactor

/// A table's changes since its shell last asked: for replication, for durable logs and for keyspace events.
///
/// Invariant: a string's edit exists only while its change is in `log`, and it starts from a version that has already
/// been taken. So whoever applies the edit has its base.
struct PendingChanges {
    private(set) var log = ChangeLog()
    /// Whether the last taker wanted the cache's changes. Only then do trees record their edits.
    private(set) var areReplicated = true
    /// Longer durable strings are logged as edits.
    let editsStringsAbove: Int
    /// By key hash.
    private var stringEdits: [UInt64: StringEdit] = [:]
    /// Nil while there is no listener.
    private var departures: Departures?
    /// How often `log` has been taken and cleared.
    private(set) var takes: UInt64 = 0
    let dirtyKeys = DirtyKeys()

    init(editsStringsAbove: Int) { self.editsStringsAbove = editsStringsAbove }

    // MARK: The log

    @inline(__always)
    mutating func append(_ change: CacheChange) {
        log.append(change)
        if change.partition.isDurable { dirtyKeys.noteChange(change, take: takes + 1) }
    }

    /// The last write came from another node or a snapshot, so it need not be replicated.
    @inline(__always)
    mutating func removeLast() { log.removeLast() }

    /// A node without followers needs only the changes of durable databases.
    mutating func discardThoseOfCache() { log.keepDurable() }

    mutating func noteTaker(replicatesCache: Bool) { areReplicated = replicatesCache }

    @inline(__always)
    mutating func clear() {
        log.clear()
        takes &+= 1
        if !stringEdits.isEmpty { stringEdits = [:] }
    }

    // MARK: Edits of strings

    /// Notes that a string of `length` bytes goes from version `old` to `new`. `range` is nil if only its deadline
    /// changes. An edit of half the string or more is dropped, so that the string is logged whole.
    mutating func noteEdit(of keyHash: UInt64, _ range: Range<Int>?, length: Int, from old: Version, to new: Version) {
        var edit = stringEdits.removeValue(forKey: keyHash)
        if edit?.version != old {
            // Versions rise, so one below the first pending put has been logged.
            guard log.first(where: { $0.kind == .put }).map({ old < $0.version }) ?? true else { return }
            edit = StringEdit(base: old, version: new)
        }

        edit?.version = new
        if let range {
            edit?.ranges.append(range)
            edit?.byteCount += StringEdit.headBytes + range.count
        }
        if let edit, edit.byteCount < length / 2 { stringEdits[keyHash] = edit }
    }

    /// The edit that leads to this version. Nil if the string has to be logged whole.
    @inline(__always)
    func edit(of keyHash: UInt64, to version: Version) -> StringEdit? {
        guard !stringEdits.isEmpty, let edit = stringEdits[keyHash], edit.version == version else { return nil }
        return edit
    }

    // MARK: Departures

    var notesDepartures: Bool { departures != nil }

    mutating func noteDeparture(of key: Span<UInt8>, isEvicted: Bool) {
        guard (departures?.byteCount ?? 0) < Departures.bytesMax else { return }
        departures?.keys.append(([UInt8](span: key), isEvicted))
        departures?.byteCount += key.count + Departures.overhead
    }

    /// Recording continues only if `goesOn` is set.
    mutating func takeDepartures(goesOn: Bool) -> Departures {
        defer { departures = goesOn ? Departures() : nil }
        return departures ?? Departures()
    }
}

/// The changes of one string that are still in the change log.
struct StringEdit {
    /// The version that the database's log has.
    let base: Version
    /// The version after the last of these changes. Any other change gives the key another, and so voids the edit.
    var version: Version
    var ranges: [Range<Int>] = []
    /// The size of the encoded list.
    var byteCount = 0

    static let headBytes = 8
}

/// The keys of entries that expired or were evicted. Keyspace events need the keys, and a `CacheChange` has only their
/// hashes.
package struct Departures: Sendable {
    package fileprivate(set) var keys: [(key: [UInt8], isEvicted: Bool)] = []
    fileprivate var byteCount = 0

    /// Once the list holds this many bytes, further keys are left out until `takeDepartures` empties it.
    fileprivate static let bytesMax = 8 << 20
    /// Bytes of bookkeeping for one key.
    fileprivate static let overhead = 48
}
