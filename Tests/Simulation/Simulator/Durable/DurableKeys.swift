import CacheEngine
import Cluster
import Reactor
import Structures
import TestSupport

/// Runs requests on the shipping `CacheTable`, in place of the handlers of Redis commands.
struct DurableKeys: ~Copyable {
    var table: CacheTable
    private var clock: HybridClock
    private let names: [[UInt8]]
    private let historyName: [UInt8]

    /// Two such elements make a list a tree.
    private static let elementBytes = 600

    private struct NoTags: TagLookup {
        func invalidBefore(_ tag: UInt64) -> UInt64 { 0 }
    }

    init(_ database: DatabaseID, machine: Int, using random: inout SeededRandom) {
        names = DurableRequest.keys.map { Self.stored("key\($0)", in: database) }
        historyName = Self.stored("history", in: database)
        // One loop of many has few partitions, which keeps the search for expired keys short.
        var settings = CacheTable.Settings(
            loop: 8, loopCount: 64, seed: 7, secret: HashSecret(using: &random), reservation: 256 << 20, policy: .evict)
        settings.editsStringsAbove = 100
        clock = HybridClock(node: UInt16(machine))
        do {
            table = try CacheTable(settings, account: MemoryAccount(budget: 1 << 40, shards: 1))
        } catch {
            preconditionFailure("no addresses for a table: \(error)")
        }
    }

    var history: [DurableReply] {
        let list = historyList
        return (0..<list.count).map { DurableReply(list[$0]) }
    }

    /// Every key as it would be logged, whether or not it has expired.
    var contents: [[UInt8]?] {
        (names + [historyName]).map { table.peek(table.key($0.span), now: 0, tags: NoTags())?.encoded }
    }

    var historyLength: Int { historyList.count }

    /// `isClean`: it is a read that has changed nothing, and whose key is not dirty.
    mutating func run(_ request: DurableRequest, now: WallTime) -> (reply: DurableReply, isClean: Bool) {
        let name = names[request.key]
        // The history is the simulator's own, and no part of a read.
        let position = historyLength
        table.dirtyKeys.beginRequest()
        if request.action != .peek { _ = table.get(table.key(name.span), now: now.milliseconds, tags: NoTags()) }
        let reply = DurableReply(id: request.id, position: position, found: value(name, now), ranAt: now)
        guard request.isWrite else { return (reply, !table.dirtyKeys.isTouched) }
        do {
            try change(name, request, now)
            let element = reply.bytes
            try edit(historyName, now) { $0.append(element.span) }
        } catch {
            preconditionFailure("request \(request.id) has failed: \(error)")
        }
        return (reply, false)
    }

    /// For `Mutant.expireOnStandby`.
    mutating func removeExpiredUnlogged(now: WallTime) {
        for name in names where value(name, now) == 0 && value(name, 0) != 0 { remove(name, now) }
        table.clearChanges()
    }

    private var historyList: Elements {
        let name = historyName
        return table.peek(table.key(name.span), now: 0, tags: NoTags())?.structure ?? Elements()
    }

    private func value(_ name: [UInt8], _ now: WallTime) -> UInt64 {
        guard let entry = table.peek(table.key(name.span), now: now.milliseconds, tags: NoTags()) else { return 0 }
        guard let list = entry.structure else { return UInt64(littleEndian: [UInt8](span: entry.value)) }
        return UInt64(littleEndian: list[list.count - 1])
    }

    private mutating func change(_ name: [UInt8], _ request: DurableRequest, _ now: WallTime) throws {
        switch request.action {
        case .read, .peek: break
        case .put(let bytes, let deadline) where request.key.isMultiple(of: 2) && !bytes.isMultiple(of: 3):
            // Two edits, of which the first may lengthen the string.
            let id = request.id.littleEndianBytes
            for offset in [bytes, 0] {
                _ = try table.overwrite(
                    table.key(name.span), from: offset, with: id.span, now: now.milliseconds,
                    version: clock.stamp(now: now),
                    tags: NoTags())
            }
            try expire(name, at: deadline, now)
        case .put(let bytes, let deadline) where request.key.isMultiple(of: 2):
            let value = request.id.littleEndianBytes + repeatElement(0, count: bytes)
            _ = try table.put(
                table.key(name.span), .bytes(value.span),
                CacheMetadata(deadlines: Deadlines(expiresAt: deadline.milliseconds)),
                now: now.milliseconds, version: clock.stamp(now: now), tags: NoTags())
        case .put(_, let deadline):
            let element = request.id.littleEndianBytes + repeatElement(0, count: Self.elementBytes)
            try edit(name, now) { list in
                while list.count < 3 { list.append(element.span) }
                list.remove(0..<1)
            }
            try expire(name, at: deadline, now)
        case .expire(let deadline): try expire(name, at: deadline, now)
        case .delete: remove(name, now)
        }
    }

    private mutating func edit(_ name: [UInt8], _ now: WallTime, _ body: (inout Elements) -> Void) throws {
        let version = clock.stamp(now: now)
        _ = try table.edit(
            table.key(name.span), .list, growth: 0, now: now.milliseconds, version: version, tags: NoTags(), body)
    }

    private mutating func expire(_ name: [UInt8], at deadline: WallTime, _ now: WallTime) throws {
        let (deadlines, version) = (Deadlines(expiresAt: deadline.milliseconds), clock.stamp(now: now))
        _ = try table.touch(table.key(name.span), deadlines, now: now.milliseconds, version: version, tags: NoTags())
    }

    private mutating func remove(_ name: [UInt8], _ now: WallTime) {
        _ = table.remove(table.key(name.span), now: now.milliseconds, version: clock.stamp(now: now), tags: NoTags())
    }

    private static func stored(_ name: String, in database: DatabaseID) -> [UInt8] {
        let bytes = Array(name.utf8)
        return database.key(for: bytes.span)
    }
}
