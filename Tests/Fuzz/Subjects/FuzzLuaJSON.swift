import Reactor

/// `cjson`. A decoded value must survive encoding, and so must the input as a string. Valid JSON must be decoded.
struct FuzzLuaJSON: FuzzSubject {
    static let name = "lua-json"
    static let lengthMax = 256

    private let script: LuaScript

    init() throws { script = try LuaScript(Self.text) }

    private static let text = """
        local function same(a, b)
            if type(a) == 'number' then return b == tonumber(string.format('%.14g', a)) end
            if type(a) ~= 'table' or type(b) ~= 'table' then return a == b end
            for key, value in pairs(a) do if not same(value, b[key]) then return false end end
            for key in pairs(b) do if a[key] == nil then return false end end
            return true
        end
        assert(cjson.decode(cjson.encode(ARGV[1])) == ARGV[1], 'a string has changed')
        local is_read, value = pcall(cjson.decode, ARGV[1])
        if not is_read then return value end
        local is_written, text = pcall(cjson.encode, value)
        assert(is_written or text:find('NaN or Inf', 1, true), text)
        assert(not is_written or same(value, cjson.decode(text)), text)
        return 1
        """

    var seeds: [[UInt8]] {
        [
            #"{"a": [1, -2.5e3, true, false, null], "b": {}}"#, #"["\u00e9\ud83d\ude00\u20ac\n\/", [], 0.1]"#,
            "[+1, 0x10, inf, nan]",
        ].map { Array($0.utf8) }
    }

    func run(_ input: [UInt8]) -> Bool {
        guard let result = script.run([input]) else { fatalError("out of memory") }
        guard case .string(let failure) = result else { return true }
        var reader = JSONReader()
        let isValid = (try? reader.read(input.span)) != nil
        check(!isValid, "valid JSON is refused: \(String(decoding: failure, as: UTF8.self))")
        return false
    }
}
