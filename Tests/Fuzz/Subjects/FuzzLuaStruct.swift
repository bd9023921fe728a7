import Reactor

/// `struct`. The input is a format, data and an offset, as fields. Unpacked values must survive packing.
struct FuzzLuaStruct: FuzzSubject {
    static let name = "lua-struct"
    static let lengthMax = 96

    private let script: LuaScript

    init() throws { script = try LuaScript(Self.text) }

    /// `c0` consumes its length when unpacking but not when packing, and a double cannot hold every long integer.
    private static let text = """
        local format, data = ARGV[1], ARGV[2] or ''
        local has_size, size = pcall(struct.size, format)
        pcall(struct.unpack, format, data, tonumber(ARGV[3] or '2'))
        pcall(struct.pack, format, tonumber(data) or data, -1e300, 0 / 0, 2 ^ 63, data)
        local values = {pcall(struct.unpack, format, data)}
        if not values[1] then return 0 end
        local ending = table.remove(values)
        assert(ending <= #data + 1 and (not has_size or ending == size + 1), 'it ends elsewhere')
        if format:find('c0+%f[%D]') then return 1 end
        local again = {true, struct.unpack(format, struct.pack(format, unpack(values, 2)))}
        assert(table.remove(again) == ending and #again == #values, 'the layout has changed')
        for index, value in ipairs(values) do
            assert(again[index] == value or type(value) == 'number' and not (math.abs(value) < 2 ^ 53), 'it changed')
        end
        return 1
        """

    var seeds: [[UInt8]] {
        [
            [">bBhHi3", "abcdefghi", "1"], ["<!4 bxI2lT", "0123456789abcdefghijklmn"], ["fd", "0123456789ab", "-1"],
            ["Bc0sc2", "\u{2}abcd\0ef"], ["i16", "1234567890123456"],
        ].map { [UInt8](texts: $0) }
    }

    func run(_ input: [UInt8]) -> Bool {
        guard let result = script.run(input.fields(countMax: 3)) else { fatalError("out of memory") }
        return result == .integer(1)
    }
}
