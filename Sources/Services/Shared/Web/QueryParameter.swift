package import Reactor

/// A query parameter, stated once: the route's `Operation` lists it, and the handler asks for it.
///
///     static let limit = QueryParameter("limit", .integer(in: 1...1_000), "Page size; 100 by default.")
///     Operation(…, parameters: [.query(limit)], …)
///     let count = exchange[limit] ?? 100
package struct QueryParameter<Value>: Sendable {
    package let name: String
    let shape: QueryShape<Value>
    let detail: String
    /// The role needed to use this parameter, if it differs from the operation's.
    let role: Roles?

    package init(_ name: String, _ shape: QueryShape<Value>, _ detail: String, role: Roles? = nil) {
        self.name = name
        self.shape = shape
        self.detail = detail
        self.role = role
    }

    /// For a rule that involves more than this parameter's value.
    package func makeError(_ detail: String) -> Problem.Failure { Problem.Failure(parameter: name, detail) }
}

extension HTTPExchange {
    /// The parameter's value, or nil if it is absent. `RequestCheck` has already refused an invalid one.
    package subscript<Value>(parameter: QueryParameter<Value>) -> Value? {
        let head = head
        let query = head.query
        var pairs = QueryPairs(query)
        while let pair = pairs.nextPair() {
            guard PercentCoding.query(query.extracting(pair.name), spells: parameter.name.utf8.span) else { continue }
            return try? parameter.shape.read(QueryError.decode(query.extracting(pair.value ?? 0..<0)))
        }
        return nil
    }
}

/// Why a parameter's value is invalid.
package struct QueryError: Error {
    package let detail: String

    package init(_ detail: String) { self.detail = detail }

    package static let repeated = QueryError("Given twice.")

    /// Removes the percent-coding of a name or value.
    package static func decode(_ raw: Span<UInt8>) throws(QueryError) -> [UInt8] {
        var bytes: [UInt8] = []
        do {
            try PercentCoding.decode(query: raw, appendingTo: &bytes)
        } catch {
            throw QueryError("A '%' must be followed by two hexadecimal digits.")
        }
        return bytes
    }
}
