import CacheEngine
import Reactor
import Structures

/// The commands for hashes.
package enum HashCommands {
    package static let set: KeyedHandler = { keys, arguments throws(CommandError) in
        .integer(try setPairs(keys, arguments, name: "hset"))
    }

    package static let setMany: KeyedHandler = { keys, arguments throws(CommandError) in
        _ = try setPairs(keys, arguments, name: "hmset")
        return .ok
    }

    /// Returns the number of new fields.
    private static func setPairs(_ keys: any Keyspace, _ arguments: Arguments, name: String) throws(CommandError) -> Int
    {
        guard arguments.count % 2 == 0 else { throw .arity(name) }
        return try keys.changeHash(arguments[1], growth: arguments.growth) { hash in
            var added = 0
            for index in stride(from: 2, to: arguments.count, by: 2) {
                if hash.set(arguments[index], arguments[index + 1]) { added += 1 }
            }
            return added
        }
    }

    package static let setIfAbsent: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.changeHash(arguments[1], growth: arguments.growth) { hash in
            let slot = hash.slot(of: arguments[2])
            if !slot.isFound { hash.table.put(arguments[2], arguments[3], at: slot) }
            return .flag(!slot.isFound)
        }
    }

    package static let remove: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.changeHash(arguments[1]) { hash in
            var removed = 0
            for index in 2..<arguments.count where hash.remove(arguments[index]) { removed += 1 }
            return .integer(removed)
        }
    }

    package static let getAndRemove: KeyedHandler = { keys, arguments throws(CommandError) in
        guard arguments.has("fields", at: 2) else { throw CommandError("ERR FIELDS must follow the key") }
        guard try arguments.integer(3) == arguments.count - 4 else {
            throw CommandError("ERR the number after FIELDS must be that of the fields")
        }
        let bytesMax = keys.repeatedBytesMax
        return try keys.changeHash(arguments[1]) { hash throws(CommandError) in
            // Nothing is removed if the reply would be too large.
            var values = try values(in: hash, arguments, from: 4, bytesMax: bytesMax)
            // A field that is named twice is gone the second time.
            for index in values.indices where !hash.remove(arguments[4 + index]) { values[index] = .null }
            return .array(values)
        }
    }

    package static let incrementBy: KeyedHandler = { keys, arguments throws(CommandError) in
        let amount = try arguments.integer(3)
        return try keys.changeHash(arguments[1], growth: arguments.growth) { hash throws(CommandError) in
            var old: Int64? = 0
            let slot = hash.slot(of: arguments[2]) { old = DecimalText.parse($0) }
            guard let old else { throw CommandError("ERR hash value is not an integer") }
            let (sum, isOverflow) = old.addingReportingOverflow(amount)
            guard !isOverflow else { throw .overflow }
            let text = DecimalText(sum)
            hash.table.put(arguments[2], text.span, at: slot)
            return .integer(sum)
        }
    }

    package static let incrementByFloat: KeyedHandler = { keys, arguments throws(CommandError) in
        guard let amount = LongDecimal(parsing: arguments[3]) else { throw .notAFloat }
        guard amount.isFinite else { throw CommandError("ERR value is NaN or Infinity") }
        return try keys.changeHash(arguments[1], growth: arguments.growth) { hash throws(CommandError) in
            var old: LongDecimal? = LongDecimal(0)
            let slot = hash.slot(of: arguments[2]) { old = LongDecimal(parsing: $0) }
            guard let old else { throw CommandError("ERR hash value is not a float") }
            let sum = old + amount
            guard sum.isFinite else { throw CommandError("ERR increment would produce NaN or Infinity") }
            let text = sum.text
            hash.table.put(arguments[2], text.span, at: slot)
            return .bytes(text)
        }
    }

    package static let get: KeyedHandler = { keys, arguments throws(CommandError) in
        try keys.readHash(arguments[1]).value(of: arguments[2]).map { .bytes($0) } ?? .null
    }

    package static let getMany: KeyedHandler = { keys, arguments throws(CommandError) in
        let hash = try keys.readHash(arguments[1])
        return .array(try values(in: hash, arguments, from: 2, bytesMax: keys.repeatedBytesMax))
    }

    static func values(in hash: HashValue, _ arguments: Arguments, from start: Int, bytesMax: Int)
        throws(CommandError) -> [Reply]
    {
        var items = [Reply]()
        var copied = 0
        items.reserveCapacity(arguments.count - start)
        for index in start..<arguments.count {
            let value = hash.value(of: arguments[index])
            copied += value?.count ?? 0
            guard copied <= bytesMax else { throw .replyExceeds(bytesMax) }
            items.append(value.map { .bytes($0) } ?? .null)
        }
        return items
    }

    package static func all(fields: Bool, values: Bool) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            let hash = try keys.readHash(arguments[1])
            var list = StringList(fields && values ? .map : .array)
            hash.append(0..<hash.table.count, fields: fields, values: values, to: &list)
            return try list.reply()
        }
    }

    package static let length: KeyedHandler = { keys, arguments throws(CommandError) in
        .integer(try keys.readHash(arguments[1]).count)
    }

    package static let exists: KeyedHandler = { keys, arguments throws(CommandError) in
        .flag(try keys.readHash(arguments[1]).has(arguments[2]))
    }

    package static let valueLength: KeyedHandler = { keys, arguments throws(CommandError) in
        var length = 0
        _ = try keys.readHash(arguments[1]).has(arguments[2]) { length = $0.count }
        return .integer(length)
    }

    package static let random: KeyedHandler = { keys, arguments throws(CommandError) in
        let request = arguments.count > 2 ? try SampleRequest(arguments, pairedBy: "withvalues") : nil
        var hash = try keys.readHash(arguments[1])
        if hash.count < hash.table.count {
            // Only this copy changes.
            hash.elements.journal = nil
            hash.table.removeExpired(at: hash.now)
        }
        let isPaired = request?.isPaired ?? false
        var list = StringList(isPaired ? .pairs : .array, bytesMax: keys.repeatedBytesMax)
        for rank in try Sampling.positions(request?.count ?? -1, among: hash.count) where !list.isOverfull {
            hash.append(rank..<rank + 1, fields: true, values: isPaired, to: &list)
        }
        return request == nil ? list.onlyString : try list.reply()
    }

    package static let scan: KeyedHandler = { keys, arguments throws(CommandError) in
        var scan = try MemberScan(arguments)
        let hash = try keys.readHash(arguments[1])
        if hash.count > 0 { try scan.readOptions(arguments, isSmall: !hash.table.isHashed, isHash: true) }
        hash.table.continueScan(&scan, skipping: hash.isExpired)
        return try scan.reply()
    }
}
