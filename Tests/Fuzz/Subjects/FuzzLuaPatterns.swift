import Reactor
import StockLua

/// Our `find`, `match`, `gmatch` and `gsub` beside those of Lua 5.1: results and errors must be the same. The input is
/// a pattern, a text, a replacement and a position, as fields.
@safe
final class FuzzLuaPatterns: FuzzSubject {
    static let name = "lua-patterns"
    static let lengthMax = 96

    /// Lua's own matcher cannot be interrupted, so it gets only the inputs that ours has finished within this budget.
    private static let looksMax = 4

    private let script: LuaScript
    private let twin: OpaquePointer

    init() throws {
        script = try LuaScript(Self.text, looksMax: Self.looksMax)
        unsafe twin = stock_lua_open(Self.text)
    }

    deinit { unsafe stock_lua_close(twin) }

    private static let text = """
        local pattern, text, replacement, position = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[4])
        if position and not (math.abs(position) < 2 ^ 31) then position = nil end
        local results = {}
        local function note(is_done, ...)
            results[#results + 1] = (is_done and 'done ' or 'failed ') .. table.concat({...}, ',')
        end
        note(pcall(string.find, text, pattern, position))
        note(pcall(string.match, text, pattern))
        note(pcall(string.gsub, text, pattern, replacement, position))
        note(pcall(string.gsub, text, pattern, {a = replacement, b = true, 7}, 2))
        note(pcall(string.gsub, text, pattern, string.upper, 2))
        local next_match = string.gmatch(text, pattern)
        for _ = 1, 3 do note(pcall(next_match)) end
        return table.concat(results, ';')
        """

    var seeds: [[UInt8]] {
        [
            ["(%w+)=(%d*)", "a=1 b=22", "%2:%1%%", "2"], ["^%s*(.-)%s*$", "  a b ", "%0"], ["%b()", "f(a(b))c", "x"],
            ["%f[%a]()[^%p0-9]?", "The (cat)", "%1", "-4"], ["(a)%1[]%]]", "aa]"], ["b", "abc", "", "9"],
            ["%c%l%u%x%z%A", "\naBf\0-"],
        ].map { [UInt8](texts: $0) }
    }

    func run(_ input: [UInt8]) -> Bool {
        var words = input.fields(countMax: 4)
        words += repeatElement([], count: 4 - words.count)
        guard let result = script.run(words) else { return false }
        for (index, word) in words.enumerated() {
            unsafe stock_lua_set_argument(twin, CInt(index + 1), word, word.count)
        }
        var count = 0
        let start = unsafe stock_lua_run(twin, &count)
        let expected = unsafe Array(UnsafeBufferPointer(start: start, count: count))
        check(result == .string(expected), "Lua says \(String(decoding: expected, as: UTF8.self)), not \(result)")
        return expected.starts(with: "done".utf8)
    }
}
