import CacheEngine
import Reactor

/// XINFO's subcommands.
package enum StreamInfoCommands {
    /// Entries, and pending entries of each group and consumer, that FULL lists without COUNT.
    private static let countDefault = 10

    /// `XINFO STREAM key [FULL [COUNT count]]`
    package static let stream: KeyedHandler = { keys, arguments throws(CommandError) in
        let stream = try existing(keys, arguments)
        let header = stream.header
        let entries = stream.entries
        // There is no radix tree. Clients expect its fields, so they count the batches in which `~` trims.
        let batches = (entries.count + StreamTrim.batchSize - 1) / StreamTrim.batchSize
        var fields: [Reply] = [
            .text("length"), .integer(entries.count), .text("radix-tree-keys"), .integer(batches),
            .text("radix-tree-nodes"), .integer(batches + 1), .text("last-generated-id"), header.lastID.reply,
            .text("max-deleted-entry-id"), header.maxDeletedID.reply,
            .text("entries-added"), .counter(header.entriesAdded),
            .text("recorded-first-entry-id"), stream.firstID.reply,
        ]
        var renderer = EntryRenderer()
        guard let count = try fullCount(arguments) else {
            fields += [.text("groups"), .integer(stream.range([StoredStream.Section.groups.rawValue]).count)]
            for (name, position) in [("first-entry", entries.first), ("last-entry", entries.last)] {
                fields += [.text(name), position.map { renderer.reply(at: $0, of: stream) } ?? .null]
            }
            return .map(fields)
        }
        let listed = try renderer.replies(in: entries.prefix(count), of: stream)
        var groups: [Reply] = []
        for group in stream.groups { groups.append(try describeFully(group, stream, count: count, &renderer)) }
        return .map(fields + [.text("entries"), .array(listed), .text("groups"), .array(groups)])
    }

    package static let groups: KeyedHandler = { keys, arguments throws(CommandError) in
        let stream = try existing(keys, arguments)
        return .array(
            stream.groups.map { group in
                let counts: [Reply] = [
                    .text("name"), .bytes(group.name),
                    .text("consumers"), .integer(stream.range(group.prefix(.consumers)).count),
                    .text("pending"), .integer(stream.pending(of: group).count),
                ]
                return .map(counts + progress(of: group, stream))
            })
    }

    package static let consumers: KeyedHandler = { keys, arguments throws(CommandError) in
        let stream = try existing(keys, arguments)
        let name = arguments.bytes(3)
        let now = keys.now
        guard let group = stream.group(named: name) else { throw .noGroup(name, forKey: arguments[2]) }
        return .array(
            stream.consumers(of: group).map { consumer in
                .map([
                    .text("name"), .bytes(consumer.name),
                    .text("pending"), .integer(stream.pending(of: group, consumer: consumer.name).count),
                    .text("idle"), .counter(now - min(now, consumer.seenAt)),
                ])
            })
    }

    private static func existing(_ keys: any Keyspace, _ arguments: Arguments) throws(CommandError) -> StoredStream {
        guard let stream = try keys.stream(arguments[2]) else { throw .noSuchKey }
        return stream
    }

    /// Nil without FULL.
    private static func fullCount(_ arguments: Arguments) throws(CommandError) -> Int? {
        guard arguments.count > 3 else { return nil }
        guard arguments.has("full", at: 3),
            arguments.count == 4 || (arguments.count == 6 && arguments.has("count", at: 4))
        else { throw .wrongWords(arguments, of: "XINFO") }
        guard arguments.count == 6 else { return countDefault }
        let count = try arguments.integer(5)
        return count < 0 ? countDefault : count == 0 ? .max : Int(count)
    }

    private static func progress(of group: ConsumerGroup, _ stream: StoredStream) -> [Reply] {
        [
            .text("last-delivered-id"), group.lastID.reply,
            .text("entries-read"), group.entriesRead.map { .integer($0) } ?? .null,
            .text("lag"), StreamProgress(stream).lag(of: group).map { .integer($0) } ?? .null,
        ]
    }

    private static func describeFully(
        _ group: ConsumerGroup, _ stream: StoredStream, count: Int, _ renderer: inout EntryRenderer
    ) throws(CommandError) -> Reply {
        func pending(of consumer: [UInt8]?) throws(CommandError) -> [Reply] {
            let all = stream.pending(of: group, consumer: consumer)
            var rows: [Reply] = []
            for position in all.prefix(count) {
                guard let entry = stream.pendingEntry(at: position, of: group) else { break }
                renderer.add(bytes: PendingEntry.byteCount(group: 0, consumer: entry.consumer.count))
                try renderer.check()
                let owner: [Reply] = consumer == nil ? [.bytes(entry.consumer)] : []
                rows.append(
                    .array([entry.id.reply] + owner + [.counter(entry.deliveredAt), .counter(entry.deliveries)]))
            }
            return [.text("pel-count"), .integer(all.count), .text("pending"), .array(rows)]
        }
        var consumers: [Reply] = []
        for (name, seenAt) in stream.consumers(of: group) {
            let facts: [Reply] = [.text("name"), .bytes(name), .text("seen-time"), .counter(seenAt)]
            consumers.append(.map(facts + (try pending(of: name))))
        }
        var fields: [Reply] = [.text("name"), .bytes(group.name)] + progress(of: group, stream)
        fields += try pending(of: nil)
        return .map(fields + [.text("consumers"), .array(consumers)])
    }
}
