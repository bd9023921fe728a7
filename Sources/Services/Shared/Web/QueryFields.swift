package import Reactor

/// The parameters of a query, asked for by name; every fault is kept, so that one answer names them all.
///
///     var query = QueryFields(exchange.head.query)
///     let limit = query.integer("limit", in: 1...1_000) ?? 100
///     guard query.finish(exchange) else { return }
package struct QueryFields {
    private var values: [(name: String, value: [UInt8], range: Range<Int>)] = []
    private var known: [String] = []
    private(set) var faults: [Problem.Fault] = []

    /// More parameters than any route has. The limit bounds the linear search by name.
    private static let countMax = 64

    /// `query`: the raw text after the `?`.
    package init(_ query: Span<UInt8>) {
        var pairs = QueryPairs(query)
        while let pair = pairs.nextPair() {
            guard values.count + faults.count < Self.countMax else {
                fault("?", "At most \(Self.countMax) parameters.")
                break
            }

            var name: [UInt8] = []
            var value: [UInt8] = []
            do throws(PercentFault) {
                try PercentCoding.decode(query: query.extracting(pair.name), appendingTo: &name)
                if let range = pair.value {
                    try PercentCoding.decode(query: query.extracting(range), appendingTo: &value)
                }
            } catch {
                faults.append(Problem.Fault(parameter: "?", "A '%' must be followed by two hexadecimal digits."))
                continue
            }

            let text = String(decoding: name, as: UTF8.self)
            if values.contains(where: { $0.name == text }) {
                fault(text, "Given twice.")
            } else {
                values.append((text, value, pair.value ?? 0..<0))
            }
        }
    }

    /// For a route whose first release ignored its query: reads only `name`, so that other parameters stay harmless.
    package init(_ query: Span<UInt8>, only name: String) {
        self.init(query)
        values.removeAll { $0.name != name }
        // A query that is too long or badly encoded may hide the parameter.
        if !String(copying: query).contains(name + "=") { faults = [] }
    }

    /// Returns a parameter's decoded bytes, or nil if it is absent.
    package mutating func bytes(_ name: String) -> [UInt8]? {
        if known.isEmpty { known.reserveCapacity(16) }
        known.append(name)
        return values.first { $0.name == name }?.value
    }

    /// Where a parameter's value stands in the raw query.
    package func range(of name: String) -> Range<Int>? { values.first { $0.name == name }?.range }

    package mutating func text(_ name: String, max: Int = 512) -> String? {
        guard let bytes = bytes(name) else { return nil }
        if (1...max).contains(bytes.count), let text = String(validating: bytes, as: UTF8.self) { return text }
        fault(name, "Text of 1 to \(max) bytes.")
        return nil
    }

    package mutating func integer(_ name: String, in range: ClosedRange<Int>) -> Int? {
        guard let bytes = bytes(name) else { return nil }
        if let number = RequestTimes.number(bytes.span), range.contains(Int(number)) { return Int(number) }
        fault(name, "A number from \(range.lowerBound) to \(range.upperBound).")
        return nil
    }

    package mutating func duration(_ name: String, in range: ClosedRange<Interval>) -> Interval? {
        guard let bytes = bytes(name) else { return nil }
        if let time = RequestTimes.duration(bytes.span), range.contains(time) { return time }
        fault(name, "Expected \(RequestTimes.phrase(range)).")
        return nil
    }

    /// An RFC 3339 time.
    package mutating func time(_ name: String) -> WallTime? {
        guard let bytes = bytes(name) else { return nil }
        do throws(Timestamp.Fault) {
            if let time = UInt64(exactly: try Timestamp(rfc3339: bytes.span).milliseconds) {
                return WallTime(milliseconds: time)
            }
            fault(name, "Expected a time since 1970.")
        } catch {
            fault(name, "\(error.detail).")
        }
        return nil
    }

    mutating func word<Word: RawRepresentable & CaseIterable>(_ name: String) -> Word? where Word.RawValue == String {
        word(name, of: Word.allCases.map { ($0.rawValue, $0) })
    }

    package mutating func word<Value>(_ name: String, of words: [(String, Value)]) -> Value? {
        guard let bytes = bytes(name) else { return nil }
        if let found = words.first(where: { Array($0.0.utf8) == bytes }) { return found.1 }
        fault(name, "One of " + words.map(\.0).joined(separator: ", ") + ".")
        return nil
    }

    package mutating func fault(_ name: String, _ detail: String) {
        faults.append(Problem.Fault(parameter: name, detail))
    }

    /// All faults, including one for each parameter that the handler never asked for.
    package var allFaults: [Problem.Fault] {
        faults
            + values.filter { !known.contains($0.name) }.map { value in
                let list = known.joined(separator: ", ")
                return Problem.Fault(
                    parameter: value.name, known.isEmpty ? "This route has no parameters." : "Known: \(list).")
            }
    }

    /// If there are faults, responds with them and returns false.
    package mutating func finish(_ exchange: HTTPExchange) -> Bool {
        let faults = allFaults
        if !faults.isEmpty { exchange.respond(invalid: faults) }
        return faults.isEmpty
    }
}
