import Reactor

/// One call of HSCAN, SSCAN or ZSCAN.
///
/// A cursor is a place in the order of the structure, a hash or a score, and not a position. So a scan that deletes
/// skips nothing. Members that share a cursor are returned together.
struct MemberScan {
    let cursor: UInt64
    private var pattern: GlobPattern?
    /// Members to look at. Nil for a small structure, which is returned whole.
    private var left: Int? = 10
    private var latest: UInt64?
    private var next: UInt64 = 0
    private var work = Self.workMax
    private(set) var omitsValues = false
    var found = StringList(.array)

    /// Bytes that one call may compare with its pattern.
    private static let workMax = 256 << 20

    init(_ arguments: Arguments) throws(CommandError) { cursor = try arguments.cursor(2) }

    /// Redis does not look at the options if the key is absent.
    mutating func readOptions(_ arguments: Arguments, isSmall: Bool, isHash: Bool = false) throws(CommandError) {
        var index = 3
        while index < arguments.count {
            if isHash, arguments.has("novalues", at: index) {
                omitsValues = true
                index += 1
                continue
            }
            guard index + 1 < arguments.count else { throw .syntax }
            if arguments.has("count", at: index) {
                let count = try arguments.integer(index + 1)
                guard count >= 1 else { throw .syntax }
                left = Int(count)
            } else if arguments.has("match", at: index) {
                pattern = arguments.has("*", at: index + 1) ? nil : GlobPattern(arguments[index + 1])
            } else {
                throw .syntax
            }
            index += 2
        }
        if isSmall { left = nil }
    }

    /// False if the call ends before the member with this cursor.
    mutating func reaches(_ cursor: UInt64) -> Bool {
        guard work > 0, !found.isOverfull else { return false }
        guard let left else { return true }
        if left <= 0, cursor != latest {
            next = cursor
            return false
        }
        self.left = left - 1
        latest = cursor
        return true
    }

    mutating func matches(_ name: Span<UInt8>) -> Bool {
        guard let pattern else { return true }
        var attempt = GlobPattern.Attempt()
        return pattern.matches(name, &attempt, work: &work) ?? false
    }

    func reply() throws(CommandError) -> Reply {
        guard work > 0 else { throw CommandError("ERR matching this pattern takes too long: use a lower COUNT") }
        return .array([.text(String(next)), try found.reply()])
    }
}
