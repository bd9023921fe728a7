import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

@testable import CacheAPI
@testable import RedisAPI

/// Redis commands and tag invalidations on their way to another node, and the replies. Every decoder gets every input.
struct FuzzCommands: FuzzSubject {
    static let name = "commands"

    private static let question = TagQuestion(time: 1, tags: [2, 3])

    var seeds: [[UInt8]] {
        let commands = ["set a 1", "lmove a b left right", "xread streams s 0", "zunionstore c 2 a b"].map(queued)
        let watched = WatchedKey([1], stamp: Version(time: 1, node: 2))
        var batch = BatchReplyCollector(isChange: true)
        for reply in [Reply.ok, .pairs([.bytes([1]), .double(0.5)]), .map([.null, .set([])]), .error(.syntax)] {
            _ = batch.add(reply, isRead: false, nanoseconds: 7_000)
        }
        var bound = BoundCommands()
        for queued in commands { bound.append(queued.command, queued.list.arguments) }
        return [
            CommandWork(commands[0].command, commands[0].list).forwarded.bytes,
            CommandWork(transaction: commands, watched: [watched]).forwarded.bytes,
            BatchPart(bound, commands.indices, isChange: true, byteCount: 0).forwarded.bytes,
            WatchWork([[1], [2, 3]]).forwarded.bytes,
            batch.finish(), Array(Self.question.payload(as: .clock).dropFirst()),
        ]
    }

    func run(_ input: [UInt8]) -> Bool {
        [readsWork(input), readsWatch(input), readsReply(input), readsQuestion(input)].contains(true)
    }

    private func queued(_ line: String) -> QueuedCommand {
        let list = ArgumentList(line.split(separator: " ").map { Array($0.utf8) })
        guard let command = CommandTable.shared.command(named: list.arguments[0]) else { fatalError(line) }
        return QueuedCommand(command: command, list: list)
    }

    private func readsWork(_ input: [UInt8]) -> Bool {
        var reader = WireReader(input.span)
        guard let work = Self.work(&reader) else { return false }
        check(work.byteCount <= input.count && work.allKeys { $0.count <= input.count })
        check(!work.fitsLine || work.orderedKey != nil, "pipelined work has no key to be ordered by")

        // Encoding a script looks up its text, which needs a running node.
        guard !input.map({ $0 | 0x20 }).contains("eval".utf8) else { return true }
        // The stamp of an absent key loses its node, so only the second encoding must equal the first.
        let written = work.forwarded.bytes
        var again = WireReader(written.span)
        let rewritten = Self.work(&again)?.forwarded.bytes
        let length = input.count - reader.remaining
        check(rewritten == written && written.count == length)
        return true
    }

    private static func work(_ reader: inout WireReader) -> (any CoordinatedWork)? {
        var ahead = reader
        if (try? ahead.number(UInt8.self)) == BatchPart.shape { return try? BatchPart(&reader) }
        return try? CommandWork(&reader)
    }

    private func readsWatch(_ input: [UInt8]) -> Bool {
        var reader = WireReader(input.span)
        guard let work = try? WatchWork(&reader) else { return false }
        check(work.forwarded.bytes[...] == input.dropLast(reader.remaining))
        return true
    }

    private func readsReply(_ input: [UInt8]) -> Bool {
        if let replies = BatchReplies(outcome: input) { check(replies.decoded.count == replies.count) }
        let packed = try? ReplyCodec.decode(input, packsItems: true)
        guard let reply = try? ReplyCodec.decode(input) else { return false }
        // Invalid UTF-8 is repaired, so only the second encoding must equal the first.
        let written = ReplyCodec.encode(reply)
        check((try? ReplyCodec.decode(written)).map(ReplyCodec.encode) == written)
        check(packed.map(ReplyCodec.encode) == written)
        check(written.count <= ReplyCodec.byteCount(of: reply))
        return true
    }

    private func readsQuestion(_ input: [UInt8]) -> Bool {
        guard let question = try? TagQuestion(decoding: input.span) else { return false }
        check(question.payload(as: .clock).dropFirst() == input[...])
        return true
    }
}
