import CacheEngine
import Reactor
import Structures

/// The commands that add, remove and list the entries of a stream.
package enum StreamCommands {
    /// The id that XADD was given.
    private enum NewID {
        case automatic
        case automaticSequence(time: UInt64)
        case explicit(StreamID)

        init(_ arguments: Arguments, _ index: Int) throws(CommandError) {
            let word = arguments[index]
            if arguments.has("*", at: index) {
                self = .automatic
            } else if word.count > 2, word[word.count - 2] == UInt8(ascii: "-"),
                word[word.count - 1] == UInt8(ascii: "*")
            {
                guard let time = StreamID.number(word.extracting(first: word.count - 2)) else { throw .invalidStreamID }
                self = .automaticSequence(time: time)
            } else {
                self = .explicit(try arguments.streamID(index))
            }
        }

        func resolve(after last: StreamID, now: UInt64) throws(CommandError) -> StreamID {
            guard let next = last.next else {
                throw CommandError("ERR The stream has exhausted the last possible ID, unable to add more items")
            }
            let id =
                switch self {
                case .automatic: max(next, StreamID(time: now, sequence: 0))
                case .automaticSequence(let time): StreamID(time: time, sequence: time == next.time ? next.sequence : 0)
                case .explicit(let id): id
                }
            guard id > last else {
                throw CommandError("ERR The ID specified in XADD is equal or smaller than the target stream top item")
            }
            return id
        }
    }

    /// Bytes that a stream's header and the id of an entry take, rounded up.
    static let overhead = 80

    /// `XADD key [NOMKSTREAM] [trimming] id field value …`
    package static let add: KeyedHandler = { keys, arguments throws(CommandError) in
        var trim = StreamTrim()
        var creates = true
        var index = 2
        while index < arguments.count {
            if try trim.read(arguments, at: &index) { continue }
            guard arguments.has("nomkstream", at: index) else { break }
            creates = false
            index += 1
        }
        let wanted = index < arguments.count ? try NewID(arguments, index) : .automatic
        try trim.validate(needsThreshold: false)
        let fieldWords = arguments.count - index - 1
        guard fieldWords >= 2, fieldWords % 2 == 0 else { throw .arity("xadd") }
        if case .explicit(.zero) = wanted {
            throw CommandError("ERR The ID specified in XADD must be greater than 0-0")
        }
        let now = keys.now
        let growth = arguments.byteCount + arguments.count + overhead
        return try keys.editStream(arguments[1], growth: growth) { stream throws(CommandError) in
            guard creates || stream.exists else { return .null }
            let id = try wanted.resolve(after: stream.header.lastID, now: now)
            stream.append(id, arguments, from: index + 1)
            trim.apply(to: &stream)
            return id.reply
        }
    }

    /// `XTRIM key MAXLEN|MINID [=|~] threshold [LIMIT count]`
    package static let trim: KeyedHandler = { keys, arguments throws(CommandError) in
        var trim = StreamTrim()
        var index = 2
        while index < arguments.count {
            guard try trim.read(arguments, at: &index) else { throw .syntax }
        }
        try trim.validate(needsThreshold: true)
        return try keys.editStream(arguments[1], growth: 0) { .integer(trim.apply(to: &$0)) }
    }

    /// `XDEL key id …`
    package static let delete: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.editStream(arguments[1], growth: 0) { stream throws(CommandError) in
            guard stream.exists else { return .integer(0) }
            var header = stream.header
            var count = 0
            for id in try arguments.streamIDs(from: 2) {
                guard let position = stream.entry(id) else { continue }
                stream.elements.remove(position..<position + 1)
                header.maxDeletedID = max(header.maxDeletedID, id)
                count += 1
            }
            if count > 0 { stream.header = header }
            return .integer(count)
        }
    }

    package static let length: KeyedHandler = { keys, arguments throws(CommandError) in
        .integer(try keys.stream(arguments[1])?.entries.count ?? 0)
    }

    /// `XRANGE key start end [COUNT count]`, or XREVRANGE with the bounds swapped.
    package static func range(reversed: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let start = try arguments.streamStart(reversed ? 3 : 2)
            let end = try arguments.streamEnd(reversed ? 2 : 3)
            var count = Int.max
            for index in stride(from: 4, to: arguments.count, by: 2) {
                guard arguments.has("count", at: index), index + 1 < arguments.count else { throw .syntax }
                count = max(0, Int(try arguments.integer(index + 1)))
            }
            guard let stream = try keys.stream(arguments[1]) else { return .array([]) }
            guard count > 0 else { return .nullArray }
            let all = stream.entries(from: start, through: end)
            var renderer = EntryRenderer()
            let wanted = reversed ? all.suffix(count) : all.prefix(count)
            return .array(try renderer.replies(in: wanted, of: stream, reversed: reversed))
        }
    }

    /// `XSETID key id [ENTRIESADDED count] [MAXDELETEDID id]`
    package static let setID: KeyedHandler = { keys, arguments throws(CommandError) in
        let id = try arguments.streamID(2)
        let (added, maxDeleted) = try setIDOptions(arguments, id)
        return try keys.editStream(arguments[1], growth: 0) { stream throws(CommandError) in
            guard stream.exists else { throw .noSuchKey }
            var header = stream.header
            if let last = stream.entries.last, id < stream.id(at: last) {
                throw idTooSmall("the target stream top item")
            }
            if let added, added < stream.entries.count {
                throw CommandError("ERR The entries_added specified in XSETID is smaller than the target stream length")
            }
            header.lastID = id
            if let added { header.entriesAdded = UInt64(added) }
            if maxDeleted != .zero { header.maxDeletedID = maxDeleted }
            stream.header = header
            return .ok
        }
    }

    private static func setIDOptions(
        _ arguments: Arguments, _ id: StreamID
    ) throws(CommandError) -> (added: Int64?, maxDeleted: StreamID) {
        var added: Int64?
        var maxDeleted = StreamID.zero
        for index in stride(from: 3, to: arguments.count, by: 2) {
            guard index + 1 < arguments.count else { throw .syntax }
            if arguments.has("entriesadded", at: index) {
                let count = try arguments.integer(index + 1)
                guard count >= 0 else { throw CommandError("ERR entries_added must be positive") }
                added = count
            } else if arguments.has("maxdeletedid", at: index) {
                maxDeleted = try arguments.streamID(index + 1)
                guard id >= maxDeleted else { throw idTooSmall("the provided max_deleted_entry_id") }
            } else {
                throw .syntax
            }
        }
        return (added, maxDeleted)
    }

    private static func idTooSmall(_ bound: String) -> CommandError {
        CommandError("ERR The ID specified in XSETID is smaller than \(bound)")
    }

    /// The id that `$` stands for in XREAD.
    package static let lastID: KeyedHandler = { keys, arguments throws(CommandError) in
        (try keys.stream(arguments[1], isCounted: false)?.header.lastID ?? .zero).reply
    }
}

extension Arguments {
    /// All words from `first` on, which must be ids.
    func streamIDs(from first: Int) throws(CommandError) -> [StreamID] {
        var ids: [StreamID] = []
        for index in first..<count { ids.append(try streamID(index)) }
        return ids
    }
}
