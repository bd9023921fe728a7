import Cluster
import Reactor
import Replication
import Structures

@testable import CacheEngine

/// Cache entries as peers and snapshots bring them, applied to a table. Each field of the input is a step:
///
///     action 1 | time of the version 1 | an entry as `EntryCodec` writes it
///
/// The table must then hold exactly what it accepted, and give all memory back when it is emptied.
final class FuzzEntries: FuzzSubject {
    static let name = "entries"
    /// A longer structure would become a tree, which does not keep the spelling of its elements' lengths.
    static let lengthMax = StoredTree.flatMax

    private enum Action: UInt8, CaseIterable {
        case put, restore, plantTree, edit, addPart, drop, clear
    }

    private static let stepsMax = 6
    private static let now: UInt64 = 1_000
    /// The table has only the partition of this key.
    private static let key = Array("{k}".utf8)

    private var table: CacheTable
    private var parts = TreeEntry()
    /// Long enough to be a tree, which short inputs can then edit.
    private var tree = Elements()

    init() throws {
        var random = SystemRandom()
        let partition = PartitionID(of: Self.key.span, seed: PlacementSeed(rawValue: 7))
        let settings = CacheTable.Settings(
            loop: Int(partition.rawValue), loopCount: PartitionID.count, seed: 7, secret: HashSecret(using: &random),
            reservation: 1 << 30, policy: .evict)
        table = try CacheTable(settings, account: MemoryAccount(budget: 64 << 20, shards: 1))
        let element = [UInt8](repeating: 1, count: 400)
        for _ in 0..<3 { tree.append(element.span) }
    }

    var seeds: [[UInt8]] {
        let (text, tags, run): ([UInt8], [UInt64], [UInt8]) = (Array("text/x".utf8), [5, 6], [1, 97, 1, 98])
        let deadlines = Deadlines(expiresAt: 2_000, staleUntil: 3_000)
        let plain = EntryCodec.encode(
            key: Self.key.span, text.span,
            CacheMetadata(deadlines: deadlines, contentType: text.span, contentEncoding: text.span, tags: tags.span))
        func list(_ value: [UInt8], part: EntryCodec.Part? = nil) -> [UInt8] {
            EntryCodec.encode(key: Self.key.span, value.span, CacheMetadata(kind: .list), part: part)
        }
        let header: [UInt8] = [26] + [UInt8](repeating: 0, count: 16) + [9] + [UInt8](repeating: 0, count: 9)
        let times = FieldTimes(flat: header.span)
        let hash = EntryCodec.encode(key: Self.key.span, header.span, CacheMetadata(kind: .hash), times)
        let scripts: [[(Action, [UInt8])]] = [
            [(.put, plain), (.drop, plain), (.restore, list(run)), (.clear, plain)],
            [(.restore, plain), (.put, list(run))],
            [(.restore, hash), (.put, hash)],
            [(.plantTree, list([])), (.edit, list([1, 3, 1, 97, 0, 2]))],
            [
                (.addPart, list(run, part: .init(start: 0, total: 4))),
                (.addPart, list(run, part: .init(start: 2, total: 4))),
            ],
        ]
        return scripts.map { [UInt8](fields: $0.enumerated().map { [$1.0.rawValue, UInt8($0 + 1)] + $1.1 }) }
    }

    func run(_ input: [UInt8]) -> Bool {
        var isAccepted = false
        for step in input.fields(countMax: Self.stepsMax) {
            let version = Version(time: step.number(at: 1), node: 1)
            isAccepted = perform(step.choice(at: 0, among: Action.allCases), Array(step.dropFirst(2)), version)
        }
        parts = TreeEntry()
        table.dropAll(at: 0)
        let left = [
            table.use.trees, table.charges.neverEvicted.bytes, table.roles.foreignCount, table.partitions[0].tombstones,
        ]
        check(left == [0, 0, 0, 0], "an empty table still counts \(left)")
        return isAccepted
    }

    private func perform(_ action: Action, _ bytes: [UInt8], _ version: Version) -> Bool {
        guard let read = try? EntryCodec.Parts(bytes.span) else { return false }
        let (keyHash, isPart) = (table.key(read.key).sharedHash, read.part != nil)
        func entry(_ content: ReplicaEntry.Content) -> ReplicaEntry {
            ReplicaEntry(keyHash: keyHash, version: version, content: content)
        }
        switch action {
        case .put, .restore:
            let isTaken =
                action == .put
                ? table.apply(entry(.put(bytes)), at: 0, now: Self.now)
                : table.restore(bytes.span, version, at: 0, now: Self.now) == .taken
            guard isTaken, case .put(let stored) = held(keyHash)?.content else { return false }
            // The flag for deadlines of fields follows from the value, whatever the sender says.
            var presence = EntryCodec.Presence(rawValue: bytes[0]).subtracting(.fieldDeadlines)
            if read.kind == .hash, FieldTimes(flat: read.value).first != 0 { presence.insert(.fieldDeadlines) }
            let expected: [UInt8] = [presence.rawValue] + bytes.dropFirst()
            check(stored == expected || isPart, "\(bytes) is stored as \(stored)")
            return true
        case .plantTree:
            return read.kind != .bytes && table.applyPut(entry(.stub), bytes, elements: tree, at: 0, now: Self.now)
        case .edit:
            guard let before = held(keyHash), case .put(let old) = before.content else { return false }
            let base = Journal.Base(keyHash: keyHash, version: before.version)
            let isApplied = table.apply(entry(.edit(base: base, bytes)), at: 0, now: Self.now)
            guard isApplied else {
                check(held(keyHash) == before, "a refused edit has changed the entry")
                return false
            }
            var expected = elements(of: old)
            guard expected.apply(splices: read.value), case .put(let new) = held(keyHash)?.content else {
                fatalError("an edit that does not fit was applied")
            }
            check(elements(of: new).flat == expected.flat, "an edit has another result in the table")
            return true
        case .addPart:
            guard parts.add(part: bytes.span) else { return false }
            return !parts.isWhole || table.install(parts, as: entry(.stub), at: 0, now: Self.now)
        case .drop:
            return table.apply(entry(.drop(.deleted, leavesTombstone: bytes.count % 2 == 0)), at: 0, now: Self.now)
        case .clear: return table.apply(.clear(through: version), at: 0, now: Self.now)
        }
    }

    private func held(_ keyHash: UInt64) -> ReplicaEntry? { table.entries(of: [keyHash], bytesMax: .max, at: 0).last }

    private func elements(of entry: [UInt8]) -> Elements {
        guard let read = try? EntryCodec.Parts(entry.span) else { fatalError("the table wrote \(entry)") }
        return Elements(flat: read.value)
    }
}
