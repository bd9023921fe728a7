import Reactor

// A stream is rebuilt in this order: its entries, its counters, then each group with its consumers and pending entries.
// No command sets a consumer's idle time, or makes an entry pending whose message was deleted.
extension KeyWalk {
    mutating func entries(_ reply: RedisReply) -> [Words]? {
        guard let entries = reply.items else { return nil }
        var writes: [Words] = []
        for entry in entries {
            guard let id = entry.items?.first?.word, let fields = entry.items?.last?.allWords else { return nil }
            addToDigest([id] + fields, salt: 1)
            writes.append(words("XADD", key, id) + fields)
        }
        if let next = idAfter(entries) { steps.append(.entries(from: next)) }
        return writes
    }

    mutating func counters(_ reply: RedisReply) -> [Words]? {
        guard let last = reply["last-generated-id"]?.word else { return nil }
        addToDigest([last], salt: 2)
        var write = words("XSETID", key, last)
        if let added = reply["entries-added"]?.word, let deleted = reply["max-deleted-entry-id"]?.word {
            write += words("ENTRIESADDED", added, "MAXDELETEDID", deleted)
        }
        // Only a new group can create a stream without entries.
        let group = "tribe-import"
        return [words("XGROUP CREATE", key, group, "0", "MKSTREAM"), words("XGROUP DESTROY", key, group), write]
    }

    mutating func groups(_ reply: RedisReply) -> [Words]? {
        guard let groups = reply.items else { return nil }
        var writes: [Words] = []
        for group in groups {
            guard let name = group["name"]?.word, let last = group["last-delivered-id"]?.word else { return nil }
            addToDigest([name, last], salt: 3)
            let read = group["entries-read"]?.word.map { words("ENTRIESREAD", $0) } ?? []
            writes.append(words("XGROUP CREATE", key, name, last) + read)
            steps += [.pending(group: name, from: "-"), .consumers(group: name)]
        }
        return writes
    }

    mutating func consumers(_ reply: RedisReply, of group: [UInt8]) -> [Words]? {
        guard let names = reply.items?.compactMap({ $0["name"]?.word }) else { return nil }
        for name in names { addToDigest([group, name], salt: 4) }
        return names.map { words("XGROUP CREATECONSUMER", key, group, $0) }
    }

    mutating func pending(_ reply: RedisReply, of group: [UInt8]) -> [Words]? {
        guard let entries = reply.items else { return nil }
        var writes: [Words] = []
        for entry in entries {
            guard let parts = entry.allWords, parts.count == 4 else { return nil }
            let id = parts[0]
            let consumer = parts[1]
            let idle = parts[2]
            let deliveries = parts[3]
            addToDigest([group, id, consumer, deliveries], salt: 5)
            writes.append(
                words("XCLAIM", key, group, consumer, 0, id, "IDLE", idle, "RETRYCOUNT", deliveries, "FORCE", "JUSTID"))
        }
        if let next = idAfter(entries) { steps.append(.pending(group: group, from: next)) }
        return writes
    }

    /// Where the next page starts, if this one is full. Redis 5 has no exclusive ranges, so this counts the id up.
    private func idAfter(_ page: [RedisReply]) -> String? {
        guard page.count == pageCount, let id = page.last?.items?.first?.text else { return nil }
        let parts = id.split(separator: "-").compactMap { UInt64($0) }
        guard parts.count == 2 else { return nil }
        if parts[1] < .max { return "\(parts[0])-\(parts[1] + 1)" }
        return parts[0] < .max ? "\(parts[0] + 1)-0" : nil
    }
}
