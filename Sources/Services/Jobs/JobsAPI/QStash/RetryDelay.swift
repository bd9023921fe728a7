import Reactor

/// Evaluates `Upstash-Retry-Delay`: numbers, `retried`, `+ - * /`, brackets and a few functions.
struct RetryDelay {
    private var text: Substring
    private let retried: Double

    /// Also bounds the depth of the recursion.
    private static let lengthMax = 256

    /// Returns the delay, clamped to between 0 and one day, or nil if the expression is invalid.
    static func milliseconds(_ text: String, retried: Int) -> UInt64? {
        var parser = RetryDelay(text: text.filter { $0 != " " }[...], retried: Double(retried))
        guard text.utf8.count <= lengthMax, let value = parser.sum(), parser.text.isEmpty else { return nil }
        return value.isNaN ? 0 : UInt64(min(max(value, 0), Double(PushCall.delayMax.milliseconds)))
    }

    private mutating func sum() -> Double? {
        guard var value = product() else { return nil }
        while let sign = consumeSign("+-") {
            guard let next = product() else { return nil }
            value += sign == "+" ? next : -next
        }
        return value
    }

    private mutating func product() -> Double? {
        guard var value = factor() else { return nil }
        while let sign = consumeSign("*/") {
            guard let next = factor() else { return nil }
            value = sign == "*" ? value * next : value / next
        }
        return value
    }

    private mutating func factor() -> Double? {
        if consumeSign("-") != nil { return factor().map { -$0 } }
        let word = text.prefix { $0.isLetter || $0.isNumber || $0 == "." }
        text.removeFirst(word.count)
        guard consumeSign("(") != nil else {
            return word == "retried" ? retried : word.first?.isLetter == true ? nil : Double(word)
        }
        var values: [Double] = []
        repeat {
            guard let value = sum() else { return nil }
            values.append(value)
        } while consumeSign(",") != nil
        return consumeSign(")") == nil ? nil : Self.apply(word, to: values)
    }

    private static func apply(_ name: Substring, to values: [Double]) -> Double? {
        switch (name, values.count) {
        case ("", 1): values[0]
        case ("pow", 2): values[0].raised(to: values[1])
        case ("exp", 1): 2.718281828459045.raised(to: values[0])
        case ("sqrt", 1): values[0].squareRoot()
        case ("abs", 1): abs(values[0])
        case ("floor", 1): values[0].rounded(.down)
        case ("ceil", 1): values[0].rounded(.up)
        case ("round", 1): values[0].rounded()
        case ("min", _): values.min()
        case ("max", _): values.max()
        default: nil
        }
    }

    private mutating func consumeSign(_ signs: String) -> Character? {
        text.first.map(signs.contains) == true ? text.removeFirst() : nil
    }
}
