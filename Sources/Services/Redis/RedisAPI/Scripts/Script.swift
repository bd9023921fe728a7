import Reactor
import RedisCommands
import Synchronization
import Web

/// A script's text, and the flags from its optional header line, such as `#!lua flags=no-writes`.
final class Script: Sendable {
    /// The name that clients call the script by.
    let name: ScriptName
    /// The name as 40 hexadecimal digits.
    let digits: [UInt8]
    let text: [UInt8]
    /// The length of the header line in bytes, or 0 without one.
    let headerCount: Int
    let flags: Flags
    /// Tribe runs it for its channels, so its commands are not the application's traffic.
    let isTribesOwn: Bool
    /// Runs that are left to start with all loops. Only a hint, so updates may race.
    private let wideRunsLeft = Atomic<Int>(0)
    private let usedAt = Atomic<UInt64>(0)

    struct Flags: OptionSet {
        let rawValue: UInt8

        static let hasHeader = Flags(rawValue: 1 << 0)
        static let noWrites = Flags(rawValue: 1 << 1)
        static let declaresAllKeys = Flags(rawValue: 1 << 2)
        static let allowsOOM = Flags(rawValue: 1 << 3)
    }

    /// The size limit of a script. Every loop that knows a script keeps its whole text.
    static let bytesMax = 1 << 20
    private static let wideRuns = 16

    init(_ text: Span<UInt8>, digest: SHA1Digest) throws(CommandError) {
        guard text.count <= Self.bytesMax else { throw CommandError("ERR a script has at most \(Self.bytesMax) bytes") }
        name = ScriptName(digest)
        digits = digest.hex
        isTribesOwn = ChannelScripts.names.contains(name)
        self.text = [UInt8](span: text)
        guard text.count >= 2, text[0] == UInt8(ascii: "#"), text[1] == UInt8(ascii: "!") else {
            headerCount = 0
            flags = []
            return
        }

        guard let end = text.firstIndex(of: UInt8(ascii: "\n")) else {
            throw CommandError("ERR Invalid script shebang")
        }
        headerCount = end
        flags = try Self.flags(String(copying: text.extracting(0..<end)))
    }

    /// A script that recently used a key outside KEYS will do so again, and trying it on one loop first would be
    /// wasted.
    var startsOnAllLoops: Bool { wideRunsLeft.load(ordering: .relaxed) > 0 }

    /// When any loop last ran or forwarded it.
    var lastUse: MonotonicTime { MonotonicTime(milliseconds: usedAt.load(ordering: .relaxed)) }

    func noteUse(at now: MonotonicTime) {
        if lastUse < now { usedAt.store(now.milliseconds, ordering: .relaxed) }
    }

    func noteRun(madeUpKeys: Bool) {
        let left = wideRunsLeft.load(ordering: .relaxed)
        if madeUpKeys || left > 0 { wideRunsLeft.store(madeUpKeys ? Self.wideRuns : left - 1, ordering: .relaxed) }
    }

    private static func flags(_ header: String) throws(CommandError) -> Flags {
        let parts = header.split(separator: " ")
        guard parts.first == "#!lua" else {
            throw CommandError("ERR Unexpected engine in script shebang: \(parts.first ?? "")")
        }
        var flags = Flags.hasHeader
        for part in parts.dropFirst() {
            if part.hasPrefix("script_name=") { continue }
            guard part.hasPrefix("flags=") else { throw CommandError("ERR Unknown lua shebang option: \(part)") }
            for name in part.dropFirst("flags=".count).split(separator: ",") {
                switch name {
                case "no-writes": flags.insert(.noWrites)
                case "allow-oom": flags.insert(.allowsOOM)
                // Upstash's flag.
                case "allow-key-locking": flags.insert(.declaresAllKeys)
                // These make no difference here.
                case "allow-stale", "no-cluster", "allow-cross-slot-keys": break
                default: throw CommandError("ERR Unexpected flag in script shebang: \(name)")
                }
            }
        }
        return flags
    }
}

/// The SHA-1 digest of a script's text.
struct ScriptName: Hashable, Sendable {
    private let high: UInt64
    private let middle: UInt64
    private let low: UInt64

    init(_ digest: SHA1Digest) {
        func number(_ range: Range<Int>) -> UInt64 { digest.bytes[range].reduce(0) { $0 << 8 | UInt64($1) } }
        high = number(0..<8)
        middle = number(8..<16)
        low = number(16..<20)
    }

    /// Returns nil unless given 40 hexadecimal digits, in either case.
    init?(_ digits: Span<UInt8>) {
        guard digits.count == 2 * SHA1Digest.count else { return nil }
        var numbers: (UInt64, UInt64, UInt64) = (0, 0, 0)
        for index in digits.indices {
            let digit = digits[index]
            guard let value = Hex.value((0x41...0x46).contains(digit) ? digit | 0x20 : digit) else { return nil }
            switch index {
            case 0..<16: numbers.0 = numbers.0 << 4 | UInt64(value)
            case 16..<32: numbers.1 = numbers.1 << 4 | UInt64(value)
            default: numbers.2 = numbers.2 << 4 | UInt64(value)
            }
        }
        (high, middle, low) = numbers
    }
}
