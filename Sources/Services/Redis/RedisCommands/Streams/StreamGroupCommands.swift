import CacheEngine
import Reactor
import Structures

/// XGROUP's subcommands, XACK and XPENDING.
package enum StreamGroupCommands {
    /// `XGROUP CREATE key group id|$ [MKSTREAM] [ENTRIESREAD count]`
    package static let create: KeyedHandler = { keys, arguments throws(CommandError) in
        let (createsStream, entriesRead) = try options(arguments, isCreate: true)
        let growth = arguments.byteCount + StreamCommands.overhead
        return try keys.editStream(arguments[2], growth: growth) { stream throws(CommandError) in
            guard stream.exists || createsStream else { throw noStream }
            guard arguments.count <= 8 else { throw .wrongWords(arguments, of: "XGROUP") }
            let id = arguments.has("$", at: 4) ? stream.header.lastID : try arguments.streamID(4)
            let name = arguments.bytes(3)
            guard stream.group(named: name) == nil else {
                throw CommandError("BUSYGROUP Consumer Group name already exists")
            }
            if !stream.exists { stream.header = StoredStream.Header() }
            stream.save(ConsumerGroup(name: name, lastID: id, entriesRead: entriesRead))
            return .ok
        }
    }

    /// `XGROUP SETID key group id|$ [ENTRIESREAD count]`
    package static let setID: KeyedHandler = { keys, arguments throws(CommandError) in
        let entriesRead = try options(arguments, isCreate: false).entriesRead
        return try keys.editStream(arguments[2], growth: 0) { stream throws(CommandError) in
            let name = try group(arguments, in: stream).name
            guard arguments.count <= 7 else { throw .wrongWords(arguments, of: "XGROUP") }
            let id = arguments.has("$", at: 4) ? stream.header.lastID : try arguments.streamBound(4)
            stream.save(ConsumerGroup(name: name, lastID: id, entriesRead: entriesRead))
            return .ok
        }
    }

    package static let destroy: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.editStream(arguments[2], growth: 0) { stream throws(CommandError) in
            guard stream.exists else { throw noStream }
            guard let group = stream.group(named: arguments.bytes(3)) else { return .integer(0) }
            stream.remove(group)
            return .integer(1)
        }
    }

    package static let createConsumer: KeyedHandler = { keys, arguments throws(CommandError) in
        let now = keys.now
        return try keys.editStream(arguments[2], growth: arguments.byteCount) { stream throws(CommandError) in
            let group = try group(arguments, in: stream)
            let consumer = arguments.bytes(4)
            guard !stream.has(consumer, in: group) else { return .integer(0) }
            stream.noteSeen(consumer, in: group, now: now)
            return .integer(1)
        }
    }

    package static let deleteConsumer: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.editStream(arguments[2], growth: 0) { stream throws(CommandError) in
            let group = try group(arguments, in: stream)
            return .integer(stream.remove(arguments.bytes(4), from: group))
        }
    }

    private static let noStream = CommandError(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM "
            + "option to create an empty stream automatically.")

    private static func group(_ arguments: Arguments, in stream: StoredStream) throws(CommandError) -> ConsumerGroup {
        guard stream.exists else { throw noStream }
        let name = arguments.bytes(3)
        guard let group = stream.group(named: name) else { throw .noGroup(name, forKey: arguments[2]) }
        return group
    }

    private static func options(
        _ arguments: Arguments, isCreate: Bool
    ) throws(CommandError) -> (createsStream: Bool, entriesRead: Int64?) {
        var createsStream = false
        var entriesRead = Int64(-1)
        var index = 5
        while index < arguments.count {
            if isCreate, arguments.has("mkstream", at: index) {
                createsStream = true
                index += 1
            } else if arguments.has("entriesread", at: index), index + 1 < arguments.count {
                entriesRead = try arguments.integer(index + 1)
                guard entriesRead >= -1 else { throw CommandError("ERR value for ENTRIESREAD must be positive or -1") }
                index += 2
            } else {
                throw .wrongWords(arguments, of: "XGROUP")
            }
        }
        return (createsStream, entriesRead < 0 ? nil : entriesRead)
    }

    /// `XACK key group id …`
    package static let acknowledge: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.editStream(arguments[1], growth: 0) { stream throws(CommandError) in
            guard let group = stream.group(named: arguments.bytes(2)) else { return .integer(0) }
            var count = 0
            for id in try arguments.streamIDs(from: 3) {
                guard let entry = stream.pendingEntry(id, of: group) else { continue }
                stream.remove(entry, from: group)
                count += 1
            }
            return .integer(count)
        }
    }
}

// MARK: - XPENDING

extension StreamGroupCommands {
    /// `[IDLE time] start end count [consumer]`
    private struct PendingQuery {
        var idleMin: Int64 = 0
        let start: StreamID
        let end: StreamID
        let count: Int64
        let consumer: [UInt8]?

        init(_ arguments: Arguments) throws(CommandError) {
            guard (6...9).contains(arguments.count) else { throw .syntax }
            var index = 3
            if arguments.has("idle", at: index) {
                idleMin = try arguments.integer(4)
                guard arguments.count >= 8 else { throw .syntax }
                index += 2
            }
            count = try arguments.integer(index + 2)
            start = try arguments.streamStart(index)
            end = try arguments.streamEnd(index + 1)
            consumer = index + 3 < arguments.count ? arguments.bytes(index + 3) : nil
        }
    }

    package static let pending: KeyedHandler = { keys, arguments throws(CommandError) in
        let query = arguments.count == 3 ? nil : try PendingQuery(arguments)
        let name = arguments.bytes(2)
        guard let stream = try keys.stream(arguments[1]), let group = stream.group(named: name) else {
            throw .noGroup(name, orKey: arguments[1])
        }
        guard let query else { return summary(of: group, in: stream) }
        var rows = [Reply]()
        var renderer = EntryRenderer()
        let now = keys.now
        for position in stream.pending(of: group, consumer: query.consumer, from: query.start, through: query.end) {
            guard rows.count < query.count, let entry = stream.pendingEntry(at: position, of: group) else { break }
            let idle = entry.idleTime(now: now)
            guard idle >= query.idleMin else { continue }
            renderer.add(bytes: PendingEntry.byteCount(group: 0, consumer: entry.consumer.count))
            try renderer.check()
            rows.append(.array([entry.id.reply, .bytes(entry.consumer), .integer(idle), .counter(entry.deliveries)]))
        }
        return .array(rows)
    }

    private static func summary(of group: ConsumerGroup, in stream: StoredStream) -> Reply {
        let all = stream.pending(of: group)
        guard let first = all.first.flatMap({ stream.pendingEntry(at: $0, of: group) }),
            let last = stream.pendingEntry(at: all.upperBound - 1, of: group)
        else { return .array([.integer(0), .null, .null, .nullArray]) }
        let consumers = stream.consumers(of: group).compactMap { consumer -> Reply? in
            let count = stream.pending(of: group, consumer: consumer.name).count
            return count > 0 ? .array([.bytes(consumer.name), .text(String(count))]) : nil
        }
        return .array([.integer(all.count), first.id.reply, last.id.reply, .array(consumers)])
    }
}

extension Reply {
    static func counter(_ number: UInt64) -> Reply { .integer(Int64(bitPattern: number)) }
}
