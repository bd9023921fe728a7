package import Reactor

/// Reads a query parameter's decoded value, and describes it for the OpenAPI document.
package struct QueryShape<Value>: Sendable {
    let schema: Schema
    let read: @Sendable ([UInt8]) throws(QueryError) -> Value

    package init(_ schema: Schema, read: @escaping @Sendable ([UInt8]) throws(QueryError) -> Value) {
        self.schema = schema
        self.read = read
    }

    /// `expected` is the message for a value that `parse` does not accept.
    package init(_ schema: Schema, expected: String, parse: @escaping @Sendable ([UInt8]) -> Value?) {
        self.init(schema) { bytes throws(QueryError) in
            guard let value = parse(bytes) else { throw QueryError(expected) }
            return value
        }
    }
}

extension QueryShape where Value: Sendable {
    package static func word(of words: [(String, Value)]) -> QueryShape {
        let names = words.map(\.0)
        return QueryShape(.words(names), expected: "One of \(names.joined(separator: ", ")).") { bytes in
            words.first { $0.0.utf8.elementsEqual(bytes) }?.1
        }
    }
}

extension QueryShape where Value: RawRepresentable<String> & CaseIterable & Sendable {
    package static var word: QueryShape { .word(of: Value.allCases.map { ($0.rawValue, $0) }) }
}

extension QueryShape where Value == [UInt8] {
    package static var bytes: QueryShape { QueryShape(.string) { $0 } }

    package static func bytes(count: ClosedRange<Int>) -> QueryShape {
        QueryShape(.string, expected: "\(count.lowerBound) to \(count.upperBound) bytes.") {
            count.contains($0.count) ? $0 : nil
        }
    }
}

extension QueryShape where Value == String {
    package static func text(max: Int = 512) -> QueryShape {
        QueryShape(.string, expected: "Text of 1 to \(max) bytes.") {
            (1...max).contains($0.count) ? String(validating: $0, as: UTF8.self) : nil
        }
    }
}

extension QueryShape where Value == Bool {
    package static var boolean: QueryShape {
        QueryShape(.boolean, read: word(of: [("true", true), ("false", false)]).read)
    }

    /// A switch whose name alone turns it on.
    package static var flag: QueryShape {
        let words = ["": true, "true": true, "1": true, "false": false, "0": false]
        return QueryShape(.boolean, expected: "One of true, false. The name alone means true.") {
            words[String(decoding: $0, as: UTF8.self)]
        }
    }
}

extension QueryShape where Value == Int {
    package static func integer(in range: ClosedRange<Int>) -> QueryShape {
        QueryShape(.integerWithin(range), expected: "A number from \(range.lowerBound) to \(range.upperBound).") {
            RequestTimes.number($0.span).map { Int($0) }.flatMap { range.contains($0) ? $0 : nil }
        }
    }
}

extension QueryShape where Value == Interval {
    package static func duration(in range: ClosedRange<Interval>) -> QueryShape {
        QueryShape(.component(.duration), expected: "Expected \(RequestTimes.phrase(range)).") {
            RequestTimes.duration($0.span).flatMap { range.contains($0) ? $0 : nil }
        }
    }
}

extension QueryShape where Value == WallTime {
    /// An RFC 3339 time.
    package static var time: QueryShape {
        QueryShape(.formatted("date-time")) { bytes throws(QueryError) in
            let time: Timestamp
            do throws(Timestamp.Failure) {
                time = try Timestamp(rfc3339: bytes.span)
            } catch {
                throw QueryError("\(error.detail).")
            }
            guard let milliseconds = UInt64(exactly: time.milliseconds) else {
                throw QueryError("Expected a time since 1970.")
            }
            return WallTime(milliseconds: milliseconds)
        }
    }
}
