import CacheEngine
import Reactor

/// The commands for the deadlines of hash fields, as in Redis 8.
package enum FieldExpiryCommands {
    /// Replies for one field.
    private static let absent = Reply.integer(-2)
    private static let endless = Reply.integer(-1)
    /// Fields that one sweep removes.
    private static let sweptMax = 256

    /// HEXPIRE and its kin. `isRelative`: the time counts from now.
    package static func expire(_ unit: ExpireTime.Unit, isRelative: Bool, name: String) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            var request = FieldRequest(name, keys, from: 2)
            let deadline = try request.readTime(arguments, unit, isRelative: isRelative)
            let condition = request.readCondition(arguments)
            let fields = try request.readFields(arguments)
            return try request.change(arguments) { hash in
                .array(
                    fields.map { index in
                        let field = arguments[index]
                        guard hash.slot(of: field).isFound else { return absent }
                        guard condition.areMet(current: hash.table.deadline(of: field), new: deadline) else {
                            return .integer(0)
                        }
                        hash.apply(deadline, to: field)
                        return .integer(deadline <= hash.now ? 2 : 1)
                    })
            }
        }
    }

    /// HTTL and its kin. Seconds are rounded up.
    package static func time(_ unit: ExpireTime.Unit, isRelative: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let fields = try FieldRequest("", keys, from: 2).readFields(arguments)
            let hash = try keys.readHash(arguments[1])
            return .array(
                fields.map { index in
                    guard hash.has(arguments[index]) else { return absent }
                    let deadline = hash.table.deadline(of: arguments[index])
                    guard deadline != 0 else { return endless }
                    // The header of a malformed hash may hide that the field has expired.
                    guard deadline > hash.now else { return absent }
                    let time = Int64(clamping: isRelative ? deadline - hash.now : deadline)
                    return .integer(unit == .seconds ? (time - 1) / 1_000 + 1 : time)
                })
        }
    }

    package static let persist: KeyedHandler = { keys, arguments throws(CommandError) in
        let request = FieldRequest("hpersist", keys, from: 2)
        let fields = try request.readFields(arguments)
        return try request.change(arguments) { hash in
            .array(
                fields.map { index in
                    guard hash.slot(of: arguments[index]).isFound else { return absent }
                    guard hash.table.deadline(of: arguments[index]) != 0 else { return endless }
                    hash.table.setDeadline(0, of: arguments[index])
                    return .integer(1)
                })
        }
    }

    package static let getAndExpire: KeyedHandler = { keys, arguments throws(CommandError) in
        var request = FieldRequest("hgetex", keys, from: 2)
        let deadline = request.read("persist", arguments) ? 0 : try request.readTimeOption(arguments)
        let fields = try request.readFields(arguments)
        let bytesMax = keys.repeatedBytesMax
        return try request.change(arguments) { hash throws(CommandError) in
            let values = try HashCommands.values(in: hash, arguments, from: fields.lowerBound, bytesMax: bytesMax)
            guard let deadline else { return .array(values) }
            for index in fields where hash.slot(of: arguments[index]).isFound {
                hash.apply(deadline, to: arguments[index])
            }
            return .array(values)
        }
    }

    package static let setAndExpire: KeyedHandler = { keys, arguments throws(CommandError) in
        var request = FieldRequest("hsetex", keys, from: 2)
        var mustExist = request.readPresence(arguments)
        let keepsDeadlines = request.read("keepttl", arguments)
        let deadline = keepsDeadlines ? nil : try request.readTimeOption(arguments)
        if mustExist == nil { mustExist = request.readPresence(arguments) }
        let pairs = try request.readFields(arguments, width: 2)
        let fields = stride(from: pairs.lowerBound, to: pairs.upperBound, by: 2)
        return try request.change(arguments, growth: arguments.growth) { hash in
            if let mustExist, fields.contains(where: { hash.has(arguments[$0]) != mustExist }) { return .integer(0) }
            for index in fields {
                hash.set(arguments[index], arguments[index + 1], keepsDeadline: keepsDeadlines || deadline != nil)
                if let deadline { hash.apply(deadline, to: arguments[index]) }
            }
            return .integer(1)
        }
    }

    /// Removes expired fields for `FieldSweeper`, and answers whether more may be due.
    package static let sweep: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.changeHash(arguments[1]) { hash in
            .flag(hash.table.removeExpired(at: hash.now, countMax: sweptMax) == sweptMax)
        }
    }
}

extension HashValue {
    /// For a field that exists. Zero removes its deadline, and a past one the field.
    fileprivate mutating func apply(_ deadline: UInt64, to field: Span<UInt8>) {
        if deadline != 0, deadline <= now { _ = table.remove(field) } else { table.setDeadline(deadline, of: field) }
    }
}

/// Reads the options of such a command in order, and then `FIELDS n` with the fields. Nothing changes before that.
private struct FieldRequest {
    private let name: String
    private let keys: any Keyspace
    private var index: Int
    private var addsDeadlines = false

    /// Redis takes no later deadline.
    private static let deadlineEnd: Int64 = 1 << 46

    init(_ name: String, _ keys: any Keyspace, from index: Int) {
        self.name = name
        self.keys = keys
        self.index = index
    }

    mutating func read(_ word: StaticString, _ arguments: Arguments) -> Bool {
        guard index < arguments.count, arguments.has(word, at: index) else { return false }
        index += 1
        return true
    }

    /// Milliseconds since 1970, and never zero.
    mutating func readTime(
        _ arguments: Arguments, _ unit: ExpireTime.Unit, isRelative: Bool
    ) throws(CommandError) -> UInt64 {
        guard index < arguments.count else { throw .syntax }
        let number = try arguments.integer(index)
        guard number >= 0 else { throw CommandError("ERR invalid expire time, must be >= 0") }
        let time = try ExpireTime(number, unit, after: isRelative ? keys.now : 0, name: name)
        guard time.moment < Self.deadlineEnd else { throw .invalidExpire(name) }
        index += 1
        addsDeadlines = !time.isPast(keys.now)
        return max(1, UInt64(time.moment))
    }

    mutating func readTimeOption(_ arguments: Arguments) throws(CommandError) -> UInt64? {
        if read("ex", arguments) { return try readTime(arguments, .seconds, isRelative: true) }
        if read("px", arguments) { return try readTime(arguments, .milliseconds, isRelative: true) }
        if read("exat", arguments) { return try readTime(arguments, .seconds, isRelative: false) }
        if read("pxat", arguments) { return try readTime(arguments, .milliseconds, isRelative: false) }
        return nil
    }

    mutating func readCondition(_ arguments: Arguments) -> ExpiryCommands.Conditions {
        if read("nx", arguments) { return .ifNone }
        if read("xx", arguments) { return .ifSome }
        if read("gt", arguments) { return .ifLater }
        return read("lt", arguments) ? .ifEarlier : []
    }

    /// Whether all fields have to exist, or none may. Nil: it does not matter.
    mutating func readPresence(_ arguments: Arguments) -> Bool? {
        read("fxx", arguments) ? true : read("fnx", arguments) ? false : nil
    }

    /// The indexes of the rest of the words. `width`: words for each field.
    func readFields(_ arguments: Arguments, width: Int = 1) throws(CommandError) -> Range<Int> {
        guard index + 1 < arguments.count, arguments.has("fields", at: index) else {
            throw CommandError("ERR FIELDS and their number must follow the options, of which each kind may stand once")
        }
        let count = try arguments.integer(index + 1)
        let rest = index + 2..<arguments.count
        guard count > 0, rest.count.isMultiple(of: width), count == rest.count / width else {
            throw CommandError("ERR the number after FIELDS must be that of the fields, and at least 1")
        }
        return rest
    }

    func change(
        _ arguments: Arguments, growth: Int = 0, _ body: (inout HashValue) throws(CommandError) -> Reply
    ) throws(CommandError) -> Reply {
        try keys.changeHash(arguments[1], growth: addsDeadlines ? 3 * arguments.growth : growth, body)
    }
}
