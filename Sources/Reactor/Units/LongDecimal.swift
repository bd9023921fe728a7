import CLongDouble

/// A number as INCRBYFLOAT reads, adds and writes it. As in Redis, it is C's `long double`, which has 64 bits of
/// precision on x86-64 and 113 on Arm.
package struct LongDecimal: Equatable {
    /// Texts of this length are no numbers. The largest number has 4,933 digits before the point.
    private static let textMax = 5 * 1_024

    private var number: tribe_long

    package init(_ value: Double) {
        number = tribe_long_of(value)
    }

    /// Parses all of `text` like C's strtold: decimal, hexadecimal, or a word for infinity. Returns nil if it is not a
    /// number, or if it overflows or underflows.
    package init?(parsing text: Span<UInt8>) {
        guard text.count > 0, text.count < Self.textMax else { return nil }
        number = tribe_long()
        guard unsafe tribe_long_parse([UInt8](span: text) + [0], text.count, &number) else { return nil }
    }

    package var isFinite: Bool { tribe_long_is_finite(number) }

    /// As C's `%.17Lf` without zeros at its end. The number must be finite.
    package var text: [UInt8] {
        unsafe withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Self.textMax) { buffer in
            let count = unsafe tribe_long_print(number, buffer.baseAddress, buffer.count)
            var text = unsafe Array(buffer[..<Int(count)])
            while text.last == UInt8(ascii: "0") { text.removeLast() }
            if text.last == UInt8(ascii: ".") { text.removeLast() }
            if text.elementsEqual("-0".utf8) { text.removeFirst() }
            return text
        }
    }

    /// The product with `factor`, rounded up. Returns nil if it does not fit.
    package func roundedUp(times factor: Double) -> Int64? {
        var result: Int64 = 0
        return unsafe tribe_long_scale(number, factor, &result) ? result : nil
    }

    package static func + (left: Self, right: Self) -> Self {
        var sum = left
        sum.number = tribe_long_sum(left.number, right.number)
        return sum
    }

    package static func == (left: Self, right: Self) -> Bool { tribe_long_equals(left.number, right.number) }
}
