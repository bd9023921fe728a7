import Reactor

/// A key's type, deadline and size on one server.
struct KeyDescription {
    let key: [UInt8]
    /// The reply to TYPE.
    let type: RedisReply
    /// In this process's monotonic milliseconds, so the servers' clocks need not agree.
    let deadline: Int?
    /// Nil if the server has no MEMORY USAGE.
    let bytes: Int?
    let isAbsent: Bool

    /// The keys of one batch are read together, and have about this many bytes unless one alone has more.
    private static let batchBytesMax = 4 << 20
    private static let bytesAssumed = 64 << 10

    var kind: KeyWalk.Kind? { type.text.flatMap(KeyWalk.Kind.init) }

    var walk: KeyWalk? { kind.map { KeyWalk(key: key, kind: $0, deadline: deadline, bytes: bytes) } }

    static func of(_ keys: Words, on server: ImportServer) throws(CommandFailure) -> [KeyDescription] {
        let replies = try server.send(
            keys.flatMap { [words("TYPE", $0), words("PTTL", $0), words("MEMORY USAGE", $0)] })
        let now = HostProcess.monotonicMilliseconds
        return keys.enumerated().map { index, key in
            let (type, life) = (replies[3 * index], replies[3 * index + 1])
            let left = life.number ?? -1
            return KeyDescription(
                key: key, type: life.errorText == nil ? type : life,
                deadline: left < 0 ? nil : now + min(left, .max / 2), bytes: replies[3 * index + 2].number,
                isAbsent: type.text == "none" || left == -2)
        }
    }

    /// Leaves out the keys that have expired or were deleted since SCAN named them.
    static func batches(_ keys: [KeyDescription]) -> [[KeyDescription]] {
        var (batches, room) = ([[KeyDescription]](), 0)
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
