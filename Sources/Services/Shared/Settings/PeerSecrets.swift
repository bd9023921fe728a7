import Reactor

/// The secrets that authenticate peers (`secretFile`), one per line, newest first. A node accepts all of them and
/// presents the first. To rotate a secret, add the new one above it on every node, then remove the old one.
package struct PeerSecrets: Equatable, Sendable {
    /// Not empty. Newest first.
    package let secrets: [[UInt8]]

    /// As TLS takes them.
    package var texts: [String] { secrets.map { String(decoding: $0, as: UTF8.self) } }

    static let bytesMax = 16 << 10
    static let secretsMax = 8
    /// 128 bits in hexadecimal digits.
    static let lengthMin = 32
    /// The longest pre-shared key that TLS accepts.
    static let lengthMax = 256

    package enum Failure: Error, Equatable, CustomStringConvertible {
        /// The file is unreadable, or users other than its owner may read it.
        case file(String)
        case none(path: String)
        case tooMany(path: String)
        case badLength(path: String, line: Int)

        package var description: String {
            switch self {
            case .file(let failure): failure
            case .none(let path): "'\(path)' has no secret"
            case .tooMany(let path): "'\(path)' has more than \(secretsMax) secrets"
            case .badLength(let path, let line):
                "'\(path)', line \(line): a secret has \(lengthMin) to \(lengthMax) characters"
            }
        }
    }

    /// Reads the file, and blocks. Ignores a byte order mark, surrounding blanks, carriage returns and empty lines,
    /// which editors may add.
    package static func read(_ path: String) throws(Failure) -> PeerSecrets {
        let text: String
        do throws(HostFile.Failure) {
            text = try HostFile.text(of: path, bytesMax: bytesMax, [.regular, .ownerOnly])
        } catch {
            throw .file("\(error)")
        }
        return try PeerSecrets(Array(text.utf8), path: path)
    }

    package static func random() -> PeerSecrets {
        var random = SystemRandom()
        let bytes: [UInt8] = (0..<32).map { _ in random.next() }
        return PeerSecrets(secrets: [Hex.encode(bytes.span)])
    }

    /// The contents of a file that `read` takes.
    package var fileBytes: [UInt8] { secrets.flatMap { $0 + [UInt8(ascii: "\n")] } }

    private init(secrets: [[UInt8]]) { self.secrets = secrets }

    init(_ text: [UInt8], path: String) throws(Failure) {
        var secrets: [[UInt8]] = []
        let lines = text.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        for (index, line) in lines.enumerated() {
            let secret = Self.trimmed(line)
            guard !secret.isEmpty else { continue }
            guard (Self.lengthMin...Self.lengthMax).contains(secret.count) else {
                throw .badLength(path: path, line: index + 1)
            }
            secrets.append(Array(secret))
        }
        guard !secrets.isEmpty else { throw .none(path: path) }
        guard secrets.count <= Self.secretsMax else { throw .tooMany(path: path) }
        self.secrets = secrets
    }

    private static func trimmed(_ line: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        func isBlank(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == 0x09 || byte == 0x0D }
        guard let first = line.firstIndex(where: { !isBlank($0) }), let last = line.lastIndex(where: { !isBlank($0) })
        else { return [] }
        return line[first...last]
    }
}
