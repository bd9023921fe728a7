/// The type of a stored value. All but `bytes` are *structures*, whose value is an `Elements`.
package enum ValueKind: UInt8, CaseIterable, Sendable {
    case bytes = 0
    case list = 1
    case set = 2
    case sortedSet = 3
    case hash = 4
    case stream = 5
    /// JSON.
    case document = 6

    /// The name that TYPE and SCAN use for this kind.
    package var typeName: StaticString {
        switch self {
        case .bytes: "string"
        case .list: "list"
        case .set: "set"
        case .sortedSet: "zset"
        case .hash: "hash"
        case .stream: "stream"
        case .document: "ReJSON-RL"
        }
    }
}
