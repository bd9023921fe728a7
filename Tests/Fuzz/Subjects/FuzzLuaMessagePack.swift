import Reactor

/// `cmsgpack`. Unpacking in steps must agree with unpacking at once, and a value must survive packing.
struct FuzzLuaMessagePack: FuzzSubject {
    static let name = "lua-msgpack"
    static let lengthMax = 128

    private let script: LuaScript

    init() throws { script = try LuaScript(Self.text) }

    /// Tables from depth 16 on are packed as nil, and a table that is a key cannot be looked up in a copy.
    private static let text = """
        local function is_comparable(value, depth)
            if type(value) ~= 'table' then return true end
            for key, item in pairs(value) do
                if type(key) == 'table' or not is_comparable(item, depth + 1) then return false end
            end
            return depth < 16
        end
        local function same(a, b)
            if type(a) ~= 'table' or type(b) ~= 'table' then return a == b or a ~= a and b ~= b end
            for key, value in pairs(a) do if not same(value, b[key]) then return false end end
            for key in pairs(b) do if a[key] == nil then return false end end
            return true
        end
        local function counted(is_read, ...) return is_read, select('#', ...), ... end
        local input = ARGV[1]
        assert(cmsgpack.unpack(cmsgpack.pack(input)) == input, 'a string has changed')
        local is_read, count, first = counted(pcall(cmsgpack.unpack, input))
        if not is_read or count == 0 then return 0 end
        local offset, one = cmsgpack.unpack_one(input)
        assert((offset == -1) == (count == 1), 'the first value ends elsewhere')
        assert(count == 1 or cmsgpack.unpack_limit(input, count - 1, offset) == -1, 'the rest ends elsewhere')
        local packed = cmsgpack.pack(first)
        assert(not is_comparable(first, 0) or same(first, one) and same(first, cmsgpack.unpack(packed)), 'it changed')
        return 1
        """

    var seeds: [[UInt8]] {
        [
            [0x82, 0xA1, 97, 0x93, 1, 0xFF, 0xC3, 2, 0xC0, 5],
            [0xCB, 0x3F, 0xB9, 1, 2, 3, 4, 5, 6, 0xCA, 0x3F, 0, 0, 0],
            [0xDC, 0, 2, 0xD1, 0x80, 0, 0xCF, 1, 2, 3, 4, 5, 6, 7, 8], [0xDF, 0, 0, 0, 1, 0xD9, 1, 97, 0xDA, 0, 1, 98],
            [UInt8](repeating: 0x91, count: 16) + [0x90],
        ]
    }

    func run(_ input: [UInt8]) -> Bool {
        guard let result = script.run([input]) else { fatalError("out of memory") }
        return result == .integer(1)
    }
}
