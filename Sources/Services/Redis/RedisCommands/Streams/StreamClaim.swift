import CacheEngine
import Reactor
import Structures

/// A call of XCLAIM or XAUTOCLAIM, which hand pending entries to another consumer.
struct StreamClaim {
    private let groupName: [UInt8]
    private let consumer: [UInt8]
    private let now: UInt64
    private let idleMin: Int64
    private var deliveredAt: UInt64
    private var deliveries: UInt64?
    private var isForced = false
    private var repliesWithIDs = false
    private var renderer = EntryRenderer()
    private var claimed: [Reply] = []

    /// XAUTOCLAIM looks at this many pending entries for each that it may claim.
    private static let attemptsFactor = 10
    private static let countDefault = 100
    private static let countMax = Int64.max / 16

    init(_ arguments: Arguments, _ command: String, now: UInt64) throws(CommandError) {
        groupName = arguments.bytes(2)
        consumer = arguments.bytes(3)
        idleMin = try arguments.integer(4, CommandError("ERR Invalid min-idle-time argument for \(command)"))
        self.now = now
        deliveredAt = now
    }

    /// `XCLAIM key group consumer min-idle-time id … [option …]`
    mutating func claimNamed(_ keys: any Keyspace, _ arguments: Arguments) throws(CommandError) -> Reply {
        var ids: [StreamID] = []
        while 5 + ids.count < arguments.count, let id = StreamID(parsing: arguments[5 + ids.count]) { ids.append(id) }
        let lastID = try readOptions(arguments, from: 5 + ids.count)
        let growth = try growth(claiming: ids, keys, arguments)
        return try keys.editStream(arguments[1], growth: growth) { stream throws(CommandError) in
            var group = try group(in: stream, arguments)
            try checkReplySize(ids, stream)
            if lastID > group.lastID {
                group.lastID = lastID
                stream.save(group)
            }
            for id in ids {
                if let entry = stream.pendingEntry(id, of: group) {
                    guard stream.entry(id) != nil else {
                        stream.remove(entry, from: group)
                        continue
                    }
                    if entry.idleTime(now: now) >= idleMin { claim(entry, &stream, group) }
                } else if isForced, stream.entry(id) != nil {
                    claim(PendingEntry(id: id, consumer: consumer, deliveredAt: now, deliveries: 1), &stream, group)
                }
            }
            return .array(claimed)
        }
    }

    /// `XAUTOCLAIM key group consumer min-idle-time start [COUNT count] [JUSTID]`
    mutating func claimIdle(_ keys: any Keyspace, _ arguments: Arguments) throws(CommandError) -> Reply {
        let start = try arguments.streamStart(5)
        let count = try readScanOptions(arguments)
        let pendingCount = try keys.stream(arguments[1]).map { stream in
            stream.group(named: groupName).map { stream.pending(of: $0, from: start).count } ?? 0
        }
        let deliveries = min(count, pendingCount ?? 0)
        return try StreamRead.delivering(deliveries, each: entryBytes) { growth, countMax throws(CommandError) in
            try claimIdle(min(count, countMax), from: start, growth: growth, keys, arguments)
        }
    }

    private mutating func claimIdle(
        _ count: Int, from start: StreamID, growth: Int, _ keys: any Keyspace, _ arguments: Arguments
    ) throws(CommandError) -> Reply {
        try keys.editStream(arguments[1], growth: growth) { stream throws(CommandError) in
            let group = try group(in: stream, arguments)
            var position = stream.pending(of: group, from: start).lowerBound
            var attempts = count * Self.attemptsFactor
            var deleted: [Reply] = []
            while attempts > 0, claimed.count + deleted.count < count, renderer.byteCount < StreamRead.deliveryBytesMax,
                let entry = next(at: position, stream, group)
            {
                attempts -= 1
                if stream.entry(entry.id) == nil {
                    stream.remove(entry, from: group)
                    deleted.append(entry.id.reply)
                    renderer.add(bytes: PendingEntry.byteCount(group: 0, consumer: 0))
                } else if entry.idleTime(now: now) >= idleMin {
                    claim(entry, &stream, group)
                }
                position = entry.id.next.map { stream.pending(of: group, from: $0).lowerBound } ?? .max
            }
            let cursor = next(at: position, stream, group)?.id ?? .zero
            return .array([cursor.reply, .array(claimed), .array(deleted)])
        }
    }

    private func next(at position: Int, _ stream: StoredStream, _ group: ConsumerGroup) -> PendingEntry? {
        stream.pending(of: group).contains(position) ? stream.pendingEntry(at: position, of: group) : nil
    }

    private mutating func claim(_ entry: PendingEntry, _ stream: inout StoredStream, _ group: ConsumerGroup) {
        if claimed.isEmpty { stream.noteSeen(consumer, in: group, now: now) }
        let count = deliveries ?? entry.deliveries &+ (repliesWithIDs ? 0 : 1)
        stream.save(
            PendingEntry(id: entry.id, consumer: consumer, deliveredAt: deliveredAt, deliveries: count), in: group)
        renderer.add(bytes: entryBytes)
        guard !repliesWithIDs, let position = stream.entry(entry.id) else { return claimed.append(entry.id.reply) }
        claimed.append(renderer.reply(at: position, of: stream))
    }

    private func group(in stream: StoredStream, _ arguments: Arguments) throws(CommandError) -> ConsumerGroup {
        guard let group = stream.group(named: groupName) else { throw .noGroup(groupName, orKey: arguments[1]) }
        return group
    }

    private var entryBytes: Int { PendingEntry.byteCount(group: groupName.count, consumer: consumer.count) }

    /// An entry that is pending already grows only by a longer name of its consumer.
    private func growth(claiming ids: [StreamID], _ keys: any Keyspace, _ arguments: Arguments) throws(CommandError)
        -> Int
    {
        guard StreamRead.growth(bytes: entryBytes * (ids.count + 1)) > 0,
            let stream = try keys.stream(arguments[1], isCounted: false), let group = stream.group(named: groupName)
        else { return 0 }
        var bytes = entryBytes
        for id in ids where stream.entry(id) != nil {
            if let entry = stream.pendingEntry(id, of: group) {
                guard entry.idleTime(now: now) >= idleMin else { continue }
                bytes += max(
                    0, entryBytes - PendingEntry.byteCount(group: groupName.count, consumer: entry.consumer.count))
            } else if isForced {
                bytes += entryBytes
            }
        }
        return StreamRead.growth(bytes: min(bytes, StreamRead.deliveryBytesMax))
    }

    /// Refuses before anything changes. XCLAIM has no cursor, so it cannot stop early.
    private func checkReplySize(_ ids: [StreamID], _ stream: StoredStream) throws(CommandError) {
        var trial = EntryRenderer()
        for id in ids {
            trial.add(bytes: entryBytes)
            if !repliesWithIDs, let position = stream.entry(id) { _ = trial.reply(at: position, of: stream) }
            guard trial.byteCount <= StreamRead.deliveryBytesMax || ids.count == 1 else {
                throw CommandError("ERR XCLAIM moves at most \(StreamRead.deliveryBytesMax) bytes: name fewer entries")
            }
        }
    }

    /// Returns the id given with LASTID, or zero.
    private mutating func readOptions(_ arguments: Arguments, from start: Int) throws(CommandError) -> StreamID {
        var lastID = StreamID.zero
        var index = start
        while index < arguments.count {
            if arguments.has("force", at: index) {
                isForced = true
            } else if arguments.has("justid", at: index) {
                repliesWithIDs = true
            } else if let idle = try Self.number("idle", arguments, &index) {
                deliveredAt = (0...Int64(now)).contains(idle) ? now - UInt64(idle) : now
            } else if let time = try Self.number("time", arguments, &index) {
                deliveredAt = min(now, UInt64(exactly: time) ?? now)
            } else if let count = try Self.number("retrycount", arguments, &index) {
                deliveries = UInt64(exactly: count)
            } else if arguments.has("lastid", at: index), index + 1 < arguments.count {
                index += 1
                lastID = try arguments.streamID(index)
            } else {
                let option = CommandError.repeated(arguments[index], max: CacheKey.lengthMax)
                throw CommandError("ERR Unrecognized XCLAIM option '\(option)'")
            }
            index += 1
        }
        return lastID
    }

    /// The value of `option` if that stands at `index`, which then moves to the value.
    private static func number(
        _ option: StaticString, _ arguments: Arguments, _ index: inout Int
    ) throws(CommandError) -> Int64? {
        guard arguments.has(option, at: index), index + 1 < arguments.count else { return nil }
        index += 1
        let error = CommandError("ERR Invalid \(option.description.uppercased()) option argument for XCLAIM")
        return try arguments.integer(index, error)
    }

    /// Returns the count.
    private mutating func readScanOptions(_ arguments: Arguments) throws(CommandError) -> Int {
        var count = Self.countDefault
        var index = 6
        while index < arguments.count {
            if arguments.has("count", at: index), index + 1 < arguments.count {
                index += 1
                guard let number = DecimalText.parse(arguments[index]), (1...Self.countMax).contains(number) else {
                    throw CommandError("ERR COUNT must be > 0")
                }
                count = Int(number)
            } else if arguments.has("justid", at: index) {
                repliesWithIDs = true
            } else {
                throw .syntax
            }
            index += 1
        }
        return count
    }
}

extension StreamGroupCommands {
    package static let claim: KeyedHandler = { keys, arguments throws(CommandError) in
        // Redis reports a missing group before any other mistake.
        guard try keys.stream(arguments[1])?.group(named: arguments.bytes(2)) != nil else {
            throw .noGroup(arguments.bytes(2), orKey: arguments[1])
        }
        var claim = try StreamClaim(arguments, "XCLAIM", now: keys.now)
        return try claim.claimNamed(keys, arguments)
    }

    package static let autoClaim: KeyedHandler = { keys, arguments throws(CommandError) in
        var claim = try StreamClaim(arguments, "XAUTOCLAIM", now: keys.now)
        return try claim.claimIdle(keys, arguments)
    }
}
