import Reactor
import Testing

@Suite struct LongDecimalTests {
    private func number(_ text: String) throws -> LongDecimal {
        let number = LongDecimal(parsing: text.utf8.span)
        return try #require(number)
    }

    @Test(arguments: [
        ("10.5", "0.1", "10.6"), ("0", "19.99", "19.99"), ("0.1", "0.2", "0.3"), ("90", "1e1", "100"),
        ("-1e-30", "0", "0"), ("3e-4951", "-2", "-2"), ("0x1p63", "1", "9223372036854775809"),
        ("0x1p-18", "0", "0.00000381469726562"), ("0x3p-18", "0", "0.00001144409179688"),
    ])
    func sumsHaveTheDigitsOfRedis(old: String, amount: String, sum: String) throws {
        #expect(try (number(old) + number(amount)).text == Array(sum.utf8))
    }

    @Test func theLargestNumbersHaveAllTheirDigits() throws {
        let largest = try number("0x1.fp16383")
        #expect(largest.text.count == 4_933)
        #expect(!(largest + largest).isFinite)
    }

    @Test func productsAreRoundedUpOrDoNotFit() throws {
        #expect(try number("0.0001").roundedUp(times: 1_000) == 1)
        #expect(try number("-1.5").roundedUp(times: 1_000) == -1_500)
        #expect(try number("0x1p63").roundedUp(times: 1) == nil)
        #expect(try number("inf").roundedUp(times: 1) == nil)
    }

    @Test(arguments: ["1", "-1.5", "+.5", "1.", "1e3", "0x1p-3", "inf", "-Infinity", "0", "-0.0e9", "0x0p5"])
    func numbersAreRead(text: String) {
        #expect(LongDecimal(parsing: text.utf8.span) != nil)
    }

    @Test(arguments: [
        "", " 1", "1 ", "x", "nan", "1e5000", "-1e5000", "1e-5000", "0x", "1e", ".", "1\u{0}", "--1", "1_0",
    ])
    func malformedNumbersAreRejected(text: String) {
        #expect(LongDecimal(parsing: text.utf8.span) == nil)
    }

    @Test func textsAreReadUpToALimit() {
        let digits = String(repeating: "0", count: 5_119)
        #expect(LongDecimal(parsing: digits.utf8.span) != nil)
        #expect(LongDecimal(parsing: (digits + "0").utf8.span) == nil)
    }
}
