package import CacheEngine
package import Cluster

/// A blocked client's question to the primary of one partition: which of these keys is worth a try?
///
/// It travels as a hidden command with one argument.
package struct WaitRequest: Sendable {
    package enum Mode: UInt8 {
        /// Names the first key that exists, whatever its type, so that a try can report a wrong one.
        case survey
        /// Names the first key that is ready.
        case poll
        /// The same, but waits for one for up to `WaitingRoom.waitTime`.
        case wait
        /// Ends the wait with this id, and passes on a wake that its client will not use.
        case withdraw
    }

    package enum Answer: Sendable {
        /// The position of a target.
        case ready(Int)
        case nothing
        case failed(CommandError)
    }

    package var mode: Mode
    package let id: UInt64
    /// When the client blocked, in milliseconds since 1970.
    package let since: UInt64
    package let targets: [WaitTarget]

    private static let name = Array("wait-for-keys".utf8)

    package init(mode: Mode, id: UInt64, since: UInt64, targets: [WaitTarget]) {
        self.mode = mode
        self.id = id
        self.since = since
        self.targets = targets
    }

    package var byteCount: Int { targets.reduce(64) { $0 + 8 + $1.key.count + $1.condition.count } }

    /// Writes what `CommandWork` would for one command of two words.
    package func write(to writer: inout WireWriter) {
        writer.append(false)
        for number in [0, 1, 2, UInt32(Self.name.count)] { writer.append(number) }
        writer.append(raw: Self.name)
        var body = WireWriter(capacity: byteCount)
        body.append(mode.rawValue)
        body.append(id)
        body.append(since)
        for target in targets {
            body.append(UInt32(target.key.count))
            body.append(raw: target.key)
            body.append(UInt32(target.condition.count))
            body.append(raw: target.condition)
        }
        writer.append(UInt32(body.bytes.count))
        writer.append(raw: body.bytes)
    }
}

extension WaitRequest {
    /// Throws if the bytes are any other command.
    package init(decoding bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        guard try !reader.flag(), try reader.number(UInt32.self) == 0, try reader.number(UInt32.self) == 1,
            try reader.number(UInt32.self) == 2, try reader.number(UInt32.self) == Self.name.count,
            try reader.raw(Self.name.count) == Self.name, try reader.number(UInt32.self) == reader.remaining,
            let mode = Mode(rawValue: try reader.number())
        else { throw .invalid }
        let id = try reader.number(UInt64.self)
        let since = try reader.number(UInt64.self)
        var targets: [WaitTarget] = []
        while reader.remaining > 0 {
            let key = try reader.raw(Int(try reader.number(UInt32.self)))
            guard CacheKey.fits(key.span) else { throw .tooLong }
            targets.append(WaitTarget(key: key, condition: try reader.raw(Int(try reader.number(UInt32.self)))))
        }
        self.init(mode: mode, id: id, since: since, targets: targets)
    }
}
