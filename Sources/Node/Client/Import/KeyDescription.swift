import Reactor

/// A key's type, deadline and size on one server.
struct KeyDescription {
    let key: [UInt8]
    /// The reply to TYPE.
    let type: RedisReply
    /// In this process's monotonic milliseconds, so the servers' clocks need not agree.
    let deadline: Int?
    /// Nil if it was not asked for, or the server has no MEMORY USAGE.
    let bytes: Int?
    let isAbsent: Bool

    /// The keys of one batch are read together, and have about this many bytes unless one alone has more.
    private static let batchBytesMax = 4 << 20
    private static let bytesAssumed = 64 << 10

    /// Upstash calls a document `json`.
    var kind: KeyWalk.Kind? { type.text.flatMap { $0 == "json" ? .document : KeyWalk.Kind(rawValue: $0) } }

    var walk: KeyWalk? { kind.map { KeyWalk(key: key, kind: $0, deadline: deadline, bytes: bytes) } }

    static func of(_ keys: Words, on server: ImportServer, withSize: Bool) throws(CommandFailure) -> [KeyDescription] {
        let names = ["TYPE", "PTTL"] + (withSize ? ["MEMORY USAGE"] : [])
        let answers = try server.read(keys.flatMap { key in names.map { words($0, key) } })
        return keys.enumerated().map { index, key in
            let first = names.count * index
            let type = answers[first].reply
            let (life, time) = answers[first + 1]
            let left = life.number ?? -1
            return KeyDescription(
                key: key, type: life.errorText == nil ? type : life,
                deadline: left < 0 ? nil : time + min(left, .max / 2),
                bytes: withSize ? answers[first + 2].reply.number : nil, isAbsent: type.text == "none" || left == -2)
        }
    }

    /// Leaves out the keys that have expired or were deleted since SCAN named them.
    static func batches(_ keys: [KeyDescription]) -> [[KeyDescription]] {
        var batches = [[KeyDescription]]()
        var room = 0
        for key in keys where !key.isAbsent {
            let bytes = min(max(1, key.bytes ?? bytesAssumed), batchBytesMax)
            if bytes > room {
                batches.append([])
                room = batchBytesMax
            }
            batches[batches.count - 1].append(key)
            room -= bytes
        }
        return batches
    }
}
