/// The dump file of another product. Tribe cannot read one, because its format changes with every version.
package enum RedisDump: Hashable, Sendable {
    case redis
    case valkey

    /// The first bytes of a file are enough to recognise it.
    package static let startBytes = 6

    /// Valkey before version 9 writes Redis' first bytes.
    package init?(start bytes: [UInt8]) {
        guard bytes.starts(with: "REDIS0".utf8) || bytes.starts(with: "VALKEY".utf8) else { return nil }
        self = bytes[0] == UInt8(ascii: "R") ? .redis : .valkey
    }

    package var advice: String {
        let product = self == .redis ? "Redis or Valkey" : "Valkey"
        return "it is a dump file of \(product). Load it into the product that wrote it, at least as new, with "
            + "`\(self)-server --bind 127.0.0.1 --port 6390 --save '' --dir FOLDER --dbfilename NAME`, and then run "
            + "`tribe import redis://127.0.0.1:6390`"
    }
}
