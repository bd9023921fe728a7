/// A number of a document. Integers stay integers while they fit in 64 bits.
enum DocumentNumber: Comparable {
    case integer(Int64)
    case real(Double)

    private var double: Double {
        switch self {
        case .integer(let number): Double(number)
        case .real(let number): number
        }
    }

    static func == (left: Self, right: Self) -> Bool { !(left < right) && !(right < left) }

    static func < (left: Self, right: Self) -> Bool {
        if case .integer(let left) = left, case .integer(let right) = right { return left < right }
        return left.double < right.double
    }

    func combined(with other: Self, multiplies: Bool) throws(CommandError) -> Self {
        if case .integer(let left) = self, case .integer(let right) = other {
            let exact = multiplies ? left.multipliedReportingOverflow(by: right) : left.addingReportingOverflow(right)
            if !exact.overflow { return .integer(exact.partialValue) }
        }
        let result = multiplies ? double * other.double : double + other.double
        guard result.isFinite else { throw CommandError("ERR result is not a number") }
        return .real(result)
    }

    /// A whole `real` keeps its `.0`, and so its type.
    var text: [UInt8] {
        switch self {
        case .integer(let number): Array(String(number).utf8)
        case .real(let number): number.description.utf8.filter { $0 != UInt8(ascii: "+") }
        }
    }

    var reply: Reply { if case .integer(let number) = self { .integer(number) } else { .double(double) } }
}
