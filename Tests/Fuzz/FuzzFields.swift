/// Inputs with several fields. Two of this byte separate them: lengths would break with every insertion.
private let separator: UInt8 = 0xF5

extension [UInt8] {
    init(fields: [[UInt8]]) { self.init(fields.joined(separator: [separator, separator])) }

    init(texts: [String]) { self.init(fields: texts.map { Array($0.utf8) }) }

    /// At least one. The last has all the rest of the input.
    func fields(countMax: Int) -> [[UInt8]] {
        var fields: [[UInt8]] = []
        var (start, index) = (0, 0)
        while index + 1 < count, fields.count + 1 < countMax {
            guard self[index] == separator, self[index + 1] == separator else {
                index += 1
                continue
            }
            fields.append(Array(self[start..<index]))
            (start, index) = (index + 2, index + 2)
        }
        fields.append(Array(self[start...]))
        return fields
    }

    /// A little-endian number of up to 8 bytes. Bytes past the end count as zero.
    func number(at start: Int, size: Int = 1) -> UInt64 {
        dropFirst(start).prefix(size).reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }

    /// The option that the byte at `index` selects.
    func choice<Option>(at index: Int, among options: [Option]) -> Option {
        options[Int(number(at: index)) % options.count]
    }

    init(littleEndian number: UInt64, size: Int) {
        self = (0..<size).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    }
}
