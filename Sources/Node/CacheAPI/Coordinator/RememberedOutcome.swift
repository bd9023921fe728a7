import Replication

/// The outcome of a write as it is remembered for who asks again (`WriteMark`): short ones as they are, of a long one
/// only that there was one.
enum RememberedOutcome {
    private static let whole: UInt8 = 0
    private static let tooLong: UInt8 = 1

    static func bytes(_ outcome: [UInt8]) -> [UInt8] {
        outcome.count < WriteMark.outcomeBytesMax ? [whole] + outcome : [tooLong]
    }

    /// Nil: it was too long to be remembered.
    static func outcome(_ bytes: [UInt8]) -> [UInt8]? {
        bytes.first == whole ? Array(bytes.dropFirst()) : nil
    }
}
