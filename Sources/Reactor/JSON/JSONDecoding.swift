// Validates a body against a handler's expectations, and reports all its errors in one answer.
//
//     let errors = JSONErrors()
//     var fields = JSONFields(of: body, errors)
//     let by = fields.optional("by", .integer(in: 1...Int64.max)) ?? 1
//     let ttl = fields.optional("ttl", .string)
//     fields.finish()
//     guard errors.isEmpty else { return .invalid(errors.report(in: body)) }
//
// A missing or invalid value reads as nil and records an error. The handler continues, so that it finds the other
// errors too. Codable would stop at the first error, report no position in the text, and ignore unknown fields.

/// The errors found in one document so far. A class, because each nested object of the body adds to it.
package final class JSONErrors {
    /// Further errors are only counted, so that a body with a million errors does not get a huge answer.
    package static let countMax = 100

    /// The number of errors found beyond `countMax`.
    package private(set) var omitted = 0
    private var entries: [Entry] = []

    private struct Entry {
        let node: Int
        /// The name of the member that `node` lacks.
        let missing: String?
        let code: JSONError.Code
        let message: String
        let hint: String?
    }

    package init() {}

    package var isEmpty: Bool { entries.isEmpty }

    /// Records an error in `value`, or the absence of its member `missing`.
    package func add(
        _ code: JSONError.Code, at value: JSONValue, missing: String? = nil, hint: @autoclosure () -> String? = nil,
        _ message: @autoclosure () -> String
    ) {
        guard entries.count < Self.countMax else {
            omitted += 1
            return
        }
        entries.append(Entry(node: value.index, missing: missing, code: code, message: message(), hint: hint()))
    }

    /// Returns the errors in source order, with their positions. `value` may be any value of the document.
    package func report(in value: JSONValue) -> [JSONError] {
        var path = JSONPath(source: value.source, nodes: value.nodes)
        var place = JSONPlace()
        var errors: [JSONError] = []
        // Break ties by the order of discovery, so that the result does not depend on a stable sort.
        let order = entries.indices.sorted { (entries[$0].node, $0) < (entries[$1].node, $1) }
        for entry in order.map({ entries[$0] }) {
            let offset = Int(value.nodes[entry.node].start)
            place.advance(to: offset, in: value.source)
            errors.append(
                JSONError(
                    code: entry.code, message: entry.message, hint: entry.hint,
                    pointer: path.pointer(to: entry.node, lacking: entry.missing, bytesMax: JSONError.pointerMax),
                    offset: offset, line: place.line, column: place.column))
        }
        return errors
    }
}

/// Looks up the members of one object by name. `reportExtraMembers` reports those that were never looked up.
package struct JSONFields: ~Escapable {
    package let errors: JSONErrors
    private let object: JSONValue
    /// If false, the value is not an object, and no other error is reported for it.
    private let isObject: Bool
    /// The names asked for so far.
    private var known: [String] = []

    private static let knownMax = 64
    /// A longer unknown name gets no suggestion.
    private static let suggestedMax = 64

    @_lifetime(copy value)
    package init(of value: JSONValue, _ errors: JSONErrors) {
        object = value
        self.errors = errors
        isObject = value.kind == .object
        if !isObject {
            errors.addMismatch(at: value, expected: "an object")
        }
    }

    /// The value of the member `name`, of any type.
    @_lifetime(copy self)
    package mutating func value(_ name: String) -> JSONValue? {
        precondition(known.count < Self.knownMax, "an object of more than \(Self.knownMax) known members")
        if known.isEmpty { known.reserveCapacity(16) }
        known.append(name)
        return object.member(name)
    }

    /// Reads an optional member, treating null as absent. The shape is built only if the member is present.
    package mutating func optional<Output>(_ name: String, _ shape: @autoclosure () -> JSONShape<Output>) -> Output? {
        guard let value = value(name), !value.isNull else { return nil }
        return shape().read(value, errors)
    }

    /// A member whose absence is an error.
    package mutating func required<Output>(_ name: String, _ shape: JSONShape<Output>) -> Output? {
        guard let value = value(name) else {
            if isObject {
                errors.add(.missingMember, at: object, missing: name, "the field \"\(name)\" is missing")
            }
            return nil
        }
        return shape.read(value, errors)
    }

    /// Reports that the member `name` conflicts with other members.
    package func addError(_ name: String, _ message: String) {
        if let value = object.member(name) { errors.add(.invalidValue, at: value, message) }
    }

    /// Reports unknown and duplicate members.
    package consuming func reportExtraMembers() {
        guard var members = object.members else { return }
        var seen: UInt64 = 0
        while let member = members.next() {
            guard let index = known.firstIndex(where: { member.name.equals($0) }) else {
                reportUnknown(member.name)
                continue
            }
            if seen & 1 << index != 0 {
                errors.add(.duplicateMember, at: member.name, "the object has an earlier field \"\(known[index])\"")
            }
            seen |= 1 << index
        }
    }

    private func reportUnknown(_ name: JSONValue) {
        errors.add(
            .unknownMember, at: name, hint: known.isEmpty ? nil : "Known: \(known.joined(separator: ", "))",
            "unknown field \(name.excerpt)\(suggestion(for: name))")
    }

    private func suggestion(for name: JSONValue) -> String {
        guard name.content.count <= Self.suggestedMax, let text = name.string else { return "" }
        return EditDistance.nearest(to: text, among: known).map { ", did you mean \"\($0)\"?" } ?? ""
    }
}

package enum EditDistance {
    /// The word that was most likely meant by `text`: the nearest, if at most a third of the letters differ.
    package static func nearest(to text: String, among words: [String]) -> String? {
        let distances = words.map { between(text, $0) }
        guard let least = distances.min(), let index = distances.firstIndex(of: least) else { return nil }
        return least * 3 <= max(text.utf8.count, 3) ? words[index] : nil
    }

    /// How many bytes must be inserted, removed, replaced, or swapped with their neighbour to turn one text into the
    /// other (optimal string alignment).
    package static func between(_ left: String, _ right: String) -> Int {
        let left = Array(left.utf8)
        let right = Array(right.utf8)
        var before: [Int] = []
        var previous = Array(0...right.count)
        for row in left.indices {
            var current = [row + 1]
            for column in right.indices {
                var distance = min(previous[column + 1] + 1, current[column] + 1)
                distance = min(distance, previous[column] + (left[row] == right[column] ? 0 : 1))
                if row > 0, column > 0, left[row] == right[column - 1], left[row - 1] == right[column] {
                    distance = min(distance, before[column - 1] + 1)
                }
                current.append(distance)
            }
            before = previous
            previous = current
        }
        return previous[right.count]
    }
}
