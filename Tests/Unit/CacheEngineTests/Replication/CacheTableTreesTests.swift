import Cluster
import Reactor
import Replication
import Structures
import TestSupport
import Testing

@testable import CacheEngine

extension TableHarness {
    fileprivate static let keys = (0..<4).map { bytes("{here}\($0)") }

    fileprivate static func replicated(isPrimary: Bool) throws -> TableHarness {
        let loop = Int(partition(of: keys[0]).rawValue)
        var harness = try TableHarness(loop: loop, loopCount: PartitionID.count)
        harness.table.setPrimaryEpoch(at: 0, isPrimary: isPrimary, leavesTombstones: false)
        return harness
    }

    fileprivate mutating func edit(_ key: [UInt8], growth: Int = 0, _ body: (inout Elements) -> Void) throws {
        let version = stamp()
        _ = try table.edit(table.key(key.span), .list, growth: growth, now: now, version: version, tags: tags, body)
    }

    fileprivate mutating func push(_ key: [UInt8], count: Int, length: Int = 100) throws {
        let element = [UInt8](repeating: UInt8(truncatingIfNeeded: clockTime), count: length)
        try edit(key, growth: count * length) { list in for _ in 0..<count { list.append(element.span) } }
    }

    fileprivate mutating func expire(_ key: [UInt8], in ttl: UInt64?) throws {
        let (version, deadlines) = (stamp(), deadlines(ttl, nil))
        _ = try table.touch(table.key(key.span), deadlines, now: now, version: version, tags: tags)
    }

    func encoded(_ key: [UInt8]) -> [UInt8]? {
        table.peek(table.key(key.span), now: now, tags: tags)?.encoded
    }

    fileprivate mutating func written() -> [ReplicaEntry] { table.takeChanges().parts.flatMap(\.written) }
}

/// Structures in a replicated table (cache rules: tree edits, tree pulls).
struct CacheTableTreesTests {
    private let key = TableHarness.keys[0]

    @Test func onlyALongListThatStaysGoneAsksForATrim() throws {
        var harness = try TableHarness(budget: 256 << 20)
        func asksForTrim() -> Bool {
            _ = harness.table.maintain(now: harness.now)
            return harness.table.account.takeTreesFreed()
        }
        try harness.push(key, count: 40, length: 1 << 20)
        harness.remove(key)
        try harness.push(key, count: 40, length: 1 << 20)
        let afterReplacing = asksForTrim()
        harness.remove(key)
        let afterRemoving = asksForTrim()
        #expect([afterReplacing, afterRemoving, asksForTrim()] == [false, true, false])
    }

    @Test(.optimisedOnly, arguments: UInt64(1)...3) func aCopyFollowsEveryChangeAndAllMemoryComesBack(seed: UInt64)
        throws
    {
        var random = SeededRandom(seed: seed)
        var primary = try TableHarness.replicated(isPrimary: true)
        var copy = try TableHarness.replicated(isPrimary: false)
        var edits = 0
        for _ in 0..<2_000 {
            let (key, count) = (
                TableHarness.keys.randomElement(using: &random)!, Int.random(in: 1...20, using: &random)
            )
            switch Int.random(in: 0..<100, using: &random) {
            case 0..<50: try? primary.push(key, count: count)
            case 50..<80: try? primary.edit(key) { $0.remove(0..<min(count, $0.count)) }
            case 80..<92: try primary.expire(key, in: count % 2 == 0 ? nil : 60_000)
            case 92..<94: try primary.putPlain(key, bytes("a string"))
            default: primary.remove(key)
            }
            for entry in primary.written() {
                if case .edit = entry.content { edits += 1 }
                let isApplied = copy.table.apply(entry, at: 0, now: copy.now)
                #expect(isApplied)
            }
            let (ours, theirs) = (primary.encoded(key), copy.encoded(key))
            #expect(ours == theirs)
            let (foreign, evictable) = (copy.table.roles.foreignCount, primary.table.queues.evictableCount)
            #expect(foreign == evictable)
        }
        #expect(edits > 500)
        primary.table.dropAll(at: 0)
        copy.table.dropAll(at: 0)
        let left = [
            primary.table.use.trees, copy.table.use.trees, primary.table.charges.neverEvicted.bytes,
            copy.table.roles.foreignCount,
        ]
        #expect(left == [0, 0, 0, 0])
    }

    @Test(.optimisedOnly) func aPushToALongListTravelsAsItsElementAndOnlyOntoItsBase() throws {
        var primary = try TableHarness.replicated(isPrimary: true)
        var copy = try TableHarness.replicated(isPrimary: false)
        try primary.push(key, count: 20_000)
        let stub = primary.written()[0]
        #expect(stub.content == .stub)
        let lent = primary.table.tree(of: stub.keyHash, at: 0)
        let held = try #require(lent)
        try primary.push(key, count: 1)
        let first = primary.written()[0]
        try primary.push(key, count: 1)
        let second = primary.written()[0]
        guard case .edit(_, let splices) = first.content else { throw WireError.invalid }
        #expect(splices.count < 130)

        var (pulled, start): (TreeEntry, Int?) = (TreeEntry(), 0)
        while let from = start {
            let (part, next) = held.part(from: from, bytesMax: ReplicationLimits.controlBytes)
            let isAdded = pulled.add(part: part.span)
            #expect(isAdded)
            start = next
        }
        var applied = [copy.table.apply(first, at: 0, now: 0), copy.table.install(pulled, as: stub, at: 0, now: 0)]
        for entry in [second, first, first, second] { applied.append(copy.table.apply(entry, at: 0, now: 0)) }
        #expect(applied == [false, true, false, true, false, true])
        let isEqual = primary.encoded(key) == copy.encoded(key)
        #expect(isEqual)
    }

    @Test func aTreeWithAMissingPartIsNeverWhole() throws {
        var primary = try TableHarness.replicated(isPrimary: true)
        try primary.push(key, count: 30)
        let keyHash = primary.written()[0].keyHash
        let lent = primary.table.tree(of: keyHash, at: 0)
        let tree = try #require(lent)
        var draft = TreeEntry()
        let added = [0, 20].map { start in
            let part = tree.part(from: start, bytesMax: 1_010).bytes
            return draft.add(part: part.span)
        }
        #expect(added == [true, false] && !draft.isWhole)
    }

    @Test func onlyAStructureWithADeadlineIsEvicted() throws {
        var harness = try TableHarness(budget: 4 << 20)
        let (kept, expiring) = (bytes("kept"), bytes("expiring"))
        for key in [kept, expiring] { try harness.push(key, count: 100) }
        try harness.expire(expiring, in: 60_000)
        for number in 0..<30_000 { try harness.putPlain(bytes("\(number)"), Array(repeating: 0, count: 1_000)) }
        let found = [kept, expiring].map { harness.version($0) != nil }
        #expect(found == [true, false])
        #expect(throws: CacheError.full) { try harness.push(kept, count: 3_200, length: 1_000) }
    }
}
