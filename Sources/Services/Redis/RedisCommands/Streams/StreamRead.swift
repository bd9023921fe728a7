import CacheEngine
import Cluster
import Reactor
import Structures

/// A call of XREAD or XREADGROUP. The handlers make one try; blocking is up to the connection.
struct StreamRead: Sendable {
    /// Where the reading of one stream starts.
    enum Cursor: Equatable {
        case after(StreamID)
        /// `$`
        case end
        /// `+`
        case lastEntry
        /// `>`
        case undelivered
    }

    private(set) var count = Int.max
    /// Milliseconds; zero is for ever.
    private(set) var timeout: UInt64?
    private(set) var member: (group: [UInt8], consumer: [UInt8])?
    private(set) var needsAcknowledgement = true
    /// The indexes of the keys. Their ids follow.
    private(set) var indexes = 0..<0

    /// XREADGROUP and XAUTOCLAIM stop at this many bytes of reply and bookkeeping, as if COUNT had been reached. They
    /// change the group, so they cannot fail afterwards for a reply that is too long.
    static let deliveryBytesMax = 32 << 20
    /// A delivery that adds no more than this works while memory is full. Otherwise a full stream could not drain.
    private static let freeGrowthMax = 16 << 10

    init(_ arguments: Arguments, isGroup: Bool) throws(CommandError) {
        var index = 1
        while indexes.isEmpty, index < arguments.count { index += try readOption(arguments, index, isGroup: isGroup) }
        guard !indexes.isEmpty else { throw .syntax }
        guard !isGroup || member != nil else { throw CommandError("ERR Missing GROUP option for XREADGROUP") }
    }

    /// Returns the number of words read.
    private mutating func readOption(_ arguments: Arguments, _ index: Int, isGroup: Bool) throws(CommandError) -> Int {
        let left = arguments.count - index - 1
        if arguments.has("block", at: index), left > 0 {
            timeout = try arguments.timeout(milliseconds: index + 1)
        } else if arguments.has("count", at: index), left > 0 {
            let number = try arguments.integer(index + 1)
            count = number > 0 ? Int(number) : .max
        } else if arguments.has("streams", at: index), left > 0 {
            guard left % 2 == 0 else {
                throw CommandError(
                    "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.")
            }
            indexes = index + 1..<index + 1 + left / 2
        } else if arguments.has("group", at: index), left > 1 {
            guard isGroup else { throw Self.needsGroup("GROUP") }
            member = (arguments.bytes(index + 1), arguments.bytes(index + 2))
            return 3
        } else if arguments.has("noack", at: index) {
            guard isGroup else { throw Self.needsGroup("NOACK") }
            needsAcknowledgement = false
            return 1
        } else {
            throw .syntax
        }
        return 2
    }

    private static func needsGroup(_ option: String) -> CommandError {
        CommandError("ERR The \(option) option is only supported by XREADGROUP. You called XREAD instead.")
    }

    /// The cursor of the key at `streamIndex`.
    func cursor(_ streamIndex: Int, _ arguments: Arguments) throws(CommandError) -> Cursor {
        let index = streamIndex + indexes.count
        if arguments.has("$", at: index) {
            guard member == nil else { throw .endInGroup }
            return .end
        }
        // XREADGROUP refuses it as a malformed id.
        if member == nil, arguments.has("+", at: index) { return .lastEntry }
        if arguments.has(">", at: index) {
            guard member != nil else { throw .undeliveredWithoutGroup }
            return .undelivered
        }
        let id = try arguments.streamID(index)
        // Redis spells `>` as the highest id.
        return id == .max && member != nil ? .undelivered : .after(id)
    }

    func read(_ keys: any Keyspace, _ arguments: Arguments) throws(CommandError) -> Reply {
        var results = [Reply]()
        var renderer = EntryRenderer(bytesMax: keys.repeatedBytesMax)
        for index in indexes {
            let stream = try keys.stream(arguments[index])
            let cursor = try cursor(index, arguments)
            guard let stream else { continue }
            let positions: Range<Int> =
                switch cursor {
                case .after(let id): stream.entries(after: id).prefix(count)
                case .lastEntry: stream.entries.suffix(1)
                case .end, .undelivered: 0..<0
                }
            let entries = try renderer.replies(in: positions, of: stream)
            if !entries.isEmpty { results += [.bytes(DatabaseID.name(of: arguments[index])), .array(entries)] }
        }
        return results.isEmpty ? .nullArray : .keyed(results)
    }

    /// The growth to announce for pending entries of so many bytes.
    static func growth(bytes: Int) -> Int { bytes > freeGrowthMax ? bytes : 0 }

    /// Runs a delivery that may add `count` pending entries of `each` bytes. If their growth is refused, it runs again
    /// with a limit of as many as need none, and at least one.
    static func delivering(
        _ count: Int, each: Int, _ body: (_ growth: Int, _ countMax: Int) throws(CommandError) -> Reply
    ) throws(CommandError) -> Reply {
        do throws(CommandError) {
            // The consumer counts as one more.
            return try body(growth(bytes: each * (min(count, deliveryBytesMax / each) + 1)), .max)
        } catch {
            guard error.kind == .outOfMemory else { throw error }
            return try body(0, max(1, freeGrowthMax / each - 1))
        }
    }
}

// MARK: - As a member of a group

extension StreamRead {
    func deliver(_ keys: any Keyspace, _ arguments: Arguments) throws(CommandError) -> Reply {
        guard let (name, consumer) = member else { preconditionFailure("XREADGROUP without a group") }
        var steps: [(cursor: Cursor, deliveries: Int)] = []
        for index in indexes {
            guard let stream = try keys.stream(arguments[index]), let group = stream.group(named: name) else {
                throw .noGroup(name, orKey: arguments[index], suffix: " in XREADGROUP with GROUP option")
            }
            let cursor = try cursor(index, arguments)
            let new = cursor == .undelivered && needsAcknowledgement ? stream.entries(after: group.lastID).count : 0
            steps.append((cursor, min(new, count)))
        }
        var results = [Reply]()
        var renderer = EntryRenderer()
        let now = keys.now
        let each = PendingEntry.byteCount(group: name.count, consumer: consumer.count)
        for (index, step) in zip(indexes, steps) {
            do throws(CommandError) {
                let reply = try Self.delivering(step.deliveries, each: each) { growth, countMax throws(CommandError) in
                    try keys.editStream(arguments[index], growth: growth) { stream in
                        guard let group = stream.group(named: name) else { return .null }
                        guard case .after(let id) = step.cursor else {
                            return deliverNew(min(count, countMax), &stream, group, consumer, &renderer, now: now)
                        }
                        return deliverAgain(after: id, &stream, group, consumer, &renderer, now: now)
                    }
                }
                if !reply.isNull { results += [.bytes(DatabaseID.name(of: arguments[index])), reply] }
            } catch {
                // Entries of earlier streams are delivered already, and the client has to get them.
                if results.isEmpty { throw error }
            }
        }
        return results.isEmpty ? .nullArray : .keyed(results)
    }

    private func deliverNew(
        _ count: Int, _ stream: inout StoredStream, _ group: ConsumerGroup, _ consumer: [UInt8],
        _ renderer: inout EntryRenderer, now: UInt64
    ) -> Reply {
        var group = group
        var entries = [Reply]()
        let positions = stream.entries(after: group.lastID).prefix(count)
        guard !positions.isEmpty else { return .null }
        stream.noteSeen(consumer, in: group, now: now)
        let progress = StreamProgress(stream)
        // Groups are stored behind the entries, so these positions stay valid.
        for position in positions {
            guard renderer.byteCount < Self.deliveryBytesMax else { break }
            entries.append(renderer.reply(at: position, of: stream))
            progress.advance(&group, to: stream.id(at: position))
            guard needsAcknowledgement else { continue }
            stream.save(PendingEntry(id: group.lastID, consumer: consumer, deliveredAt: now, deliveries: 1), in: group)
            renderer.add(bytes: PendingEntry.byteCount(group: group.name.count, consumer: consumer.count))
        }
        stream.save(group)
        return entries.isEmpty ? .null : .array(entries)
    }

    /// Replays the consumer's own pending entries. One that was deleted from the stream has no fields.
    private func deliverAgain(
        after id: StreamID, _ stream: inout StoredStream, _ group: ConsumerGroup, _ consumer: [UInt8],
        _ renderer: inout EntryRenderer, now: UInt64
    ) -> Reply {
        stream.noteSeen(consumer, in: group, now: now)
        var entries: [Reply] = []
        for position in stream.pending(of: group, consumer: consumer, from: id.next ?? .max).prefix(count) {
            guard renderer.byteCount < Self.deliveryBytesMax, position < stream.elements.count,
                var pending = stream.pendingEntry(at: position, of: group)
            else { break }
            renderer.add(bytes: PendingEntry.byteCount(group: group.name.count, consumer: consumer.count))
            guard let entry = stream.entry(pending.id) else {
                entries.append(.array([pending.id.reply, .nullArray]))
                continue
            }
            entries.append(renderer.reply(at: entry, of: stream))
            pending.deliveredAt = now
            pending.deliveries &+= 1
            stream.save(pending, in: group)
        }
        return .array(entries)
    }
}

extension StreamCommands {
    package static let read: KeyedHandler = { keys, arguments throws(CommandError) in
        try StreamRead(arguments, isGroup: false).read(keys, arguments)
    }

    package static let readAsGroup: KeyedHandler = { keys, arguments throws(CommandError) in
        try StreamRead(arguments, isGroup: true).deliver(keys, arguments)
    }
}

extension CommandError {
    fileprivate static let endInGroup = CommandError(
        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by "
            + "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result "
            + "set.")
    fileprivate static let undeliveredWithoutGroup = CommandError(
        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")

    static func noGroup(_ group: [UInt8], orKey key: Span<UInt8>, suffix: String = "") -> CommandError {
        let name = quoted(DatabaseID.name(of: key))
        return CommandError("NOGROUP No such key '\(name)' or consumer group '\(quoted(group.span))'\(suffix)")
    }

    static func noGroup(_ group: [UInt8], forKey key: Span<UInt8>) -> CommandError {
        let name = quoted(DatabaseID.name(of: key))
        return CommandError("NOGROUP No such consumer group '\(quoted(group.span))' for key name '\(name)'")
    }

    private static func quoted(_ name: Span<UInt8>) -> String { repeated(name, max: CacheKey.lengthMax) }
}
