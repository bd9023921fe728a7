import Reactor

/// Reads one key page by page, and turns each page into the commands that rebuild it elsewhere.
///
/// A walk does no I/O, so the walks of many keys can share a pipeline. It also sums up a digest of the contents that
/// does not depend on the size or order of the pages. The comparison walks a key on both servers and compares digests.
struct KeyWalk {
    enum Kind: String, CaseIterable {
        case string, list, set, hash, stream
        case sortedSet = "zset"
        case document = "ReJSON-RL"
    }

    enum Step {
        case value
        /// The elements of a list or sorted set from this position on.
        case range(Int)
        case scan(cursor: [UInt8])
        /// The times to live of a page of a hash, which is written only once they are known.
        case fieldTimes(pairs: Words)
        case entries(from: String)
        case counters
        case groups
        case consumers(group: [UInt8])
        case pending(group: [UInt8], from: String)
    }

    let key: [UInt8]
    let kind: Kind
    /// When the key expires, in this process's monotonic milliseconds.
    let deadline: Int?
    /// The reads that are left, the next one last.
    var steps: [Step]
    /// The number of elements to ask for next.
    private(set) var pageCount: Int
    private(set) var digest: UInt64 = 0
    /// Why the walk ended early.
    private(set) var failure: String?

    private static let pageCountMax = 1_000
    /// Pages aim at this size, judging by the elements of the page before.
    private static let pageBytes = 1 << 20

    /// `bytes`: the size of the whole key, if the server knows it.
    init(key: [UInt8], kind: Kind, deadline: Int?, bytes: Int?) {
        self.key = key
        self.kind = kind
        self.deadline = deadline
        pageCount = (bytes ?? .max) <= Self.pageBytes ? Self.pageCountMax : 8
        steps =
            switch kind {
            case .string, .document: [.value]
            case .list, .sortedSet: [.range(0)]
            case .set, .hash: [.scan(cursor: "0".word)]
            case .stream: [.groups, .counters, .entries(from: "-")]
            }
    }

    /// Nil once the walk has ended.
    var nextRead: Words? {
        switch steps.last {
        case nil: nil
        case .value: words(kind == .string ? "GET" : "JSON.GET", key)
        case .range(let start) where kind == .list: words("LRANGE", key, start, start + pageCount - 1)
        case .range(let start): words("ZRANGE", key, start, start + pageCount - 1, "WITHSCORES")
        case .scan(let cursor): words(kind == .set ? "SSCAN" : "HSCAN", key, cursor, "COUNT", pageCount)
        case .fieldTimes(let pairs):
            words("HPTTL", key, "FIELDS", pairs.count / 2) + stride(from: 0, to: pairs.count, by: 2).map { pairs[$0] }
        case .entries(let start): words("XRANGE", key, start, "+", "COUNT", pageCount)
        case .counters: words("XINFO STREAM", key)
        case .groups: words("XINFO GROUPS", key)
        case .consumers(let group): words("XINFO CONSUMERS", key, group)
        case .pending(let group, let start): words("XPENDING", key, group, start, "+", pageCount)
        }
    }

    /// Takes the reply to `nextRead`, and returns the commands that write this page. `now` is the clock of `deadline`.
    mutating func handleReadReply(_ reply: RedisReply, now: Int) -> [Words] {
        let step = steps.removeLast()
        guard let writes = page(of: step, reply) else {
            fail("reading it failed: \(reply.errorText ?? "the reply was unexpected")")
            return []
        }
        let bytes = writes.reduce(0) { $0 + $1.reduce(0) { $0 + $1.count } }
        if bytes > 0 { pageCount = max(1, min(Self.pageCountMax, pageCount * Self.pageBytes / bytes)) }
        guard steps.isEmpty, let deadline else { return writes }
        let left = max(1, deadline - now)
        if kind == .string, reply != .null { return [writes[0] + words("PX", left)] }
        return writes + [words("PEXPIRE", key, left)]
    }

    mutating func fail(_ reason: String) {
        failure = failure ?? reason
        steps = []
    }

    /// Adds one element to the digest. `salt` tells positions and sections apart.
    mutating func addToDigest(_ parts: Words, salt: Int = 0) {
        digest &+= parts.reduce(UInt64(truncatingIfNeeded: salt)) { XXH3.hash($1.span, seed: $0) }
    }

    private mutating func page(of step: Step, _ reply: RedisReply) -> [Words]? {
        switch step {
        case .value: value(reply)
        case .range(let start): kind == .list ? listPage(reply, at: start) : sortedSetPage(reply, at: start)
        case .scan: scanPage(reply)
        case .fieldTimes(let pairs): hashPage(pairs, times: reply)
        case .entries: entries(reply)
        case .counters: counters(reply)
        case .groups: groups(reply)
        case .consumers(let group): consumers(reply, of: group)
        case .pending(let group, _): pending(reply, of: group)
        }
    }

    private mutating func value(_ reply: RedisReply) -> [Words]? {
        guard let value = reply.word else { return reply == .null ? [words("DEL", key)] : nil }
        guard kind == .document else {
            addToDigest([value], salt: 1)
            return [words("SET", key, value)]
        }
        let limits = JSONLimits(depthMax: 128, nodesMax: JSONNode.indexMax - 1, bytesMax: Int(UInt32.max))
        if let document = try? JSONDocument(value, limits: limits) {
            digest = Self.digest(of: document.root)
        } else {
            addToDigest([value])
        }
        return [words("JSON.SET", key, "$", value)]
    }

    /// Servers differ in how they spell numbers and escapes, and some sort the members of objects.
    private static func digest(of value: JSONValue, seed: UInt64 = 0) -> UInt64 {
        let number =
            (value.int64 ?? value.double.flatMap { Int64(exactly: $0) })?.description ?? value.double?.description
        let text = "\(value.kind) \(value.string ?? number ?? value.boolean?.description ?? "")"
        let own = XXH3.hash(text.utf8.span, seed: seed)
        var sum = own
        if var elements = value.elements {
            while let element = elements.next() { sum &+= digest(of: element, seed: sum) }
        }
        if var members = value.members {
            while let member = members.next() {
                sum &+= digest(of: member.value, seed: digest(of: member.name, seed: own))
            }
        }
        return sum
    }

    private mutating func listPage(_ reply: RedisReply, at start: Int) -> [Words]? {
        guard let elements = reply.allWords else { return nil }
        for (offset, element) in elements.enumerated() { addToDigest([element], salt: start + offset) }
        if elements.count == pageCount { steps.append(.range(start + pageCount)) }
        return elements.isEmpty ? [] : [words("RPUSH", key) + elements]
    }

    private mutating func sortedSetPage(_ reply: RedisReply, at start: Int) -> [Words]? {
        guard let pairs = reply.allWords, pairs.count.isMultiple(of: 2) else { return nil }
        var write = words("ZADD", key)
        for index in stride(from: 0, to: pairs.count, by: 2) {
            // Versions of Redis spell the same score differently, and some turn -0 into 0.
            guard let score = Double(String(decoding: pairs[index + 1], as: UTF8.self)) else { return nil }
            addToDigest([pairs[index]], salt: Int(truncatingIfNeeded: (score + 0).bitPattern))
            write += [pairs[index + 1], pairs[index]]
        }
        if pairs.count == 2 * pageCount { steps.append(.range(start + pageCount)) }
        return pairs.isEmpty ? [] : [write]
    }

    private mutating func scanPage(_ reply: RedisReply) -> [Words]? {
        let width = kind == .hash ? 2 : 1
        guard let (cursor, found) = reply.scanResult, found.count.isMultiple(of: width) else { return nil }
        if let cursor { steps.append(.scan(cursor: cursor)) }
        guard kind == .set else {
            if !found.isEmpty { steps.append(.fieldTimes(pairs: found)) }
            return []
        }
        for member in found { addToDigest([member]) }
        return found.isEmpty ? [] : [words("SADD", key) + found]
    }

    /// Fields with a deadline stay out of the digest, since they may end between the two walks.
    private mutating func hashPage(_ pairs: Words, times reply: RedisReply) -> [Words]? {
        let lacksDeadlines = reply.errorText?.lowercased().contains("unknown command") == true
        let times = lacksDeadlines ? Array(repeating: -1, count: pairs.count / 2) : reply.items?.compactMap(\.number)
        guard let times, times.count == pairs.count / 2 else { return nil }
        var live: Words = []
        var deadlines: [Words] = []
        for (index, time) in times.enumerated() where time != -2 {
            let pair = Array(pairs[2 * index...2 * index + 1])
            live += pair
            if time < 0 {
                addToDigest(pair)
            } else {
                deadlines.append(words("HPEXPIRE", key, max(1, time), "FIELDS", 1, pair[0]))
            }
        }
        return live.isEmpty ? [] : [words("HSET", key) + live] + deadlines
    }
}

extension RedisReply {
    /// The reply to SCAN and its relatives. The cursor is nil after the last page.
    var scanResult: (cursor: [UInt8]?, found: Words)? {
        guard let items, items.count == 2, let cursor = items[0].word, let found = items[1].allWords else { return nil }
        return (cursor == "0".word ? nil : cursor, found)
    }
}
