package import Reactor

/// Refuses a query parameter or a body that a route's `Operation` does not declare, before the handler runs. If it were
/// ignored, `purge?state=dead` would delete other jobs than the dead ones.
///
/// Each loop has its own, so that the busiest requests touch no shared reference count.
package final class RequestCheck {
    private struct Known {
        let name: [UInt8]
        let check: Operation.Parameter.Check?
    }

    private let operation: Operation
    private let parameters: [Known]
    /// Monitors and browsers add their own parameters to addresses such as `/livez` and `/assets/…`.
    private let ignoresQuery: Bool
    private let refusesBody: Bool

    /// Bounds the answer to a query of thousands of parameters.
    private static let errorsMax = 64

    package init(_ route: Route<some Any>) {
        operation = route.operation
        parameters = operation.parameters.filter { $0.place == .query }.map {
            Known(name: Array($0.name.utf8), check: $0.check)
        }
        precondition(parameters.count <= UInt64.bitWidth, "\(route.pattern) has \(parameters.count) parameters")
        ignoresQuery = route.method == .get && parameters.isEmpty && !route.pattern.hasPrefix("/v1/")
        refusesBody = route.method != .get && operation.body == nil
    }

    /// Returns nil if the route takes the whole request.
    package func problem(query: Span<UInt8>, body: Span<UInt8>) -> Problem? {
        if !query.isEmpty, !ignoresQuery {
            let errors = errors(in: query)
            guard errors.isEmpty else { return Problem(invalid: errors) }
        }
        return refusesBody && !body.isEmpty ? problem(ofUnwanted: body) : nil
    }

    private func errors(in query: Span<UInt8>) -> [Problem.Failure] {
        var errors: [Problem.Failure] = []
        var seen: UInt64 = 0
        var pairs = QueryPairs(query)
        while let pair = pairs.nextPair() {
            guard errors.count < Self.errorsMax else {
                return errors + [Problem.Failure(parameter: "?", "At most \(Self.errorsMax) parameters.")]
            }
            let name = query.extracting(pair.name)
            guard let index = index(of: name) else {
                errors.append(operation.makeError(ofUnknownParameter: name))
                continue
            }

            do throws(QueryError) {
                guard seen & 1 &<< index == 0 else { throw .repeated }
                seen |= 1 &<< index
                try parameters[index].check?(QueryError.decode(query.extracting(pair.value ?? 0..<0)))
            } catch {
                let name = String(decoding: parameters[index].name, as: UTF8.self)
                errors.append(Problem.Failure(parameter: name, error.detail))
            }
        }
        return errors
    }

    private func index(of name: Span<UInt8>) -> Int? {
        for (index, parameter) in parameters.enumerated() {
            let known = parameter.name
            if name.isEqual(to: known.span) { return index }
        }
        guard let decoded = try? QueryError.decode(name) else { return nil }
        return parameters.firstIndex { $0.name == decoded }
    }

    /// Many clients send `{}` with every POST, under any `Content-Type`.
    private func problem(ofUnwanted body: Span<UInt8>) -> Problem? {
        guard !body.isEqual(to: "{}") else { return nil }
        let detail = "This route takes no body."
        guard let document = try? JSONDocument(Array(span: body)) else { return Problem(.invalidBody, detail) }
        let errors = JSONErrors()
        JSONFields(of: document.root, errors).reportExtraMembers()
        guard !errors.isEmpty else { return nil }
        let report = errors.report(in: document.root)
        return Problem(.invalidBody, detail, errors: report.map { Problem.Failure($0, of: operation) })
    }
}

extension Operation {
    fileprivate func makeError(ofUnknownParameter raw: Span<UInt8>) -> Problem.Failure {
        let name: String
        do {
            name = String(decoding: try QueryError.decode(raw), as: UTF8.self)
        } catch {
            return Problem.Failure(parameter: "?", error.detail)
        }

        let known = queryNames
        var detail = known.isEmpty ? "This route has no parameters." : "Known: \(known.joined(separator: ", "))."
        let members = body?.content.flatMap(\.schema.memberNames) ?? []
        if let meant = EditDistance.nearest(to: name, among: known + members), !known.contains(meant) {
            detail += " Send \"\(meant)\" as a field of the JSON body."
        }
        return Problem.Failure(parameter: name, detail)
    }

    fileprivate var queryNames: [String] { parameters.filter { $0.place == .query }.map(\.name) }
}

/// An HTTP service whose routes have descriptions.
package protocol DescribedService: HTTPService {
    func operation(of match: RouteMatch) -> Operation
}

extension Problem.Failure {
    /// An error in a request's body. An unknown field that `operation` has as a query parameter is pointed there.
    init(_ failure: JSONError, of operation: Operation?) {
        let misplaced = operation?.queryNames.first { failure.code == .unknownMember && failure.pointer == "/" + $0 }
        let hint = misplaced.map { "Send it in the URL, as the query parameter ?\($0)=" } ?? failure.hint
        let stop = failure.message.hasSuffix("?") ? "" : "."
        self.init(pointer: failure.pointer, detail: hint.map { "\(failure.message)\(stop) \($0)" } ?? failure.message)
    }
}
