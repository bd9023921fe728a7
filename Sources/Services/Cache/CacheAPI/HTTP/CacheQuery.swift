import CacheEngine
import Reactor
import Web

/// Parses the query parameters of the cache routes, and collects all their faults.
struct CacheQuery {
    enum Name: String, CaseIterable {
        case ttl, stale, tags, acks, refresh, wait, consistency, prefix, limit, cursor, tag, all
    }

    /// This and the next three durations are in milliseconds.
    private(set) var ttl: UInt64?
    private(set) var stale: UInt64?
    private(set) var refresh: Interval?
    private(set) var wait = Interval.zero
    private(set) var tags: [[UInt8]] = []
    private(set) var acks: Int?
    private(set) var prefix: [UInt8]?
    private(set) var limit = Self.limitDefault
    private(set) var cursor: [UInt8]?
    private(set) var tag: [UInt8]?
    private(set) var all = false
    /// True for `consistency=local`: the nearest copy may answer a read, even if it is not the primary.
    private(set) var isLocal = false
    private(set) var faults: [Problem.Fault] = []

    static let limitDefault = 100
    static let limitMax = 1_000
    static let waitMax = Interval.minutes(1)
    static let refreshMax = Interval.minutes(10)
    static let tagLengthMax = 256

    /// Reads `query`, the raw text after the `?`. A parameter that is not in `allowed` is a fault. Otherwise a PUT with
    /// a misspelt `ttl` would store its value forever.
    init(_ query: Span<UInt8>, allowed: [Name]) {
        guard !query.isEmpty else { return }
        var fields = QueryFields(query)
        for name in allowed {
            guard let value = fields.bytes(name.rawValue), let range = fields.range(of: name.rawValue) else { continue }
            read(name, value, raw: query.extracting(range))
        }
        faults += fields.allFaults
        if stale != nil, ttl == nil { fault(.stale, "Without a ttl an entry never becomes stale: add ttl=.") }
        if allowed.contains(.wait), fields.range(of: "wait") != nil, fields.range(of: "refresh") == nil {
            fault(.wait, "Without refresh= there is nothing to wait for: add refresh=.")
        }
    }

    /// Reads only `ttl`, and ignores all other parameters. For routes that must stay compatible with clients that send
    /// unknown parameters.
    init(ttlIn head: HTTPRequestHead) {
        self.init(head.query, allowed: [.ttl])
        faults.removeAll { $0.place != .parameter(Name.ttl.rawValue) }
    }

    /// Returns false if `query` certainly lacks the parameter `name`. Much cheaper than parsing the query.
    static func mayHave(_ name: StaticString, in query: Span<UInt8>) -> Bool {
        var pairs = QueryPairs(query)
        while let pair = pairs.nextPair() {
            let raw = query.extracting(pair.name)
            if raw.isEqual(to: name) || raw.contains(UInt8(ascii: "%")) { return true }
        }
        return false
    }

    /// Whether `query` consists of a valid `refresh` parameter and nothing else. Much cheaper than parsing the query.
    static func isOnlyRefresh(_ query: Span<UInt8>) -> Bool {
        let name: StaticString = "refresh="
        guard query.starts(with: name),
            let time = try? DurationText.parse(query.extracting(droppingFirst: name.utf8CodeUnitCount)).milliseconds
        else { return false }
        return time >= 1 && time <= refreshMax.milliseconds
    }

    private mutating func read(_ name: Name, _ value: [UInt8], raw: Span<UInt8>) {
        switch name {
        case .ttl: ttl = duration(name, value, max: Self.ttlMax)?.milliseconds
        case .stale: stale = duration(name, value, max: Self.ttlMax)?.milliseconds
        case .refresh: refresh = duration(name, value, max: Self.refreshMax)
        case .wait: wait = duration(name, value, min: .zero, max: Self.waitMax) ?? .zero
        case .tags: readTags(raw)
        case .acks: acks = integer(name, value, in: 0...4)
        case .limit: limit = integer(name, value, in: 1...Self.limitMax) ?? Self.limitDefault
        case .prefix: prefix = value
        case .cursor: cursor = value
        case .tag:
            if let tag = checkedTag(name, value[...]) { self.tag = tag }
        case .all:
            if value == Array("true".utf8) { all = true } else { fault(name, "The only value is true.") }
        case .consistency:
            isLocal = value == Array("local".utf8)
            if !isLocal { fault(name, "The only value is local: the nearest copy may answer.") }
        }
    }

    /// The longest ttl: a hundred years. A ttl is a duration, not a date.
    static let ttlMax = Interval.days(36_500)

    private mutating func duration(_ name: Name, _ value: [UInt8], min: Interval = .milliseconds(1), max: Interval)
        -> Interval?
    {
        do throws(DurationText.Fault) {
            let time = Interval(try DurationText.parse(value.span))
            if time >= min, time <= max { return time }
            let longest = max.text
            fault(name, min == .zero ? "At most \(longest)." : "More than 0 and at most \(longest).")
        } catch {
            fault(name, error.detail)
        }
        return nil
    }

    private mutating func integer(_ name: Name, _ value: [UInt8], in range: ClosedRange<Int>) -> Int? {
        let isDigits = !value.isEmpty && value.count <= 6 && value.allSatisfy { $0 >= 48 && $0 <= 57 }
        if isDigits, let number = Int(String(decoding: value, as: UTF8.self)), range.contains(number) { return number }
        fault(name, "A number from \(range.lowerBound) to \(range.upperBound).")
        return nil
    }

    /// Splits at commas before decoding, so that a tag can contain `%2C`. The escapes in `raw` are already validated.
    private mutating func readTags(_ raw: Span<UInt8>) {
        var start = 0
        for end in 0...raw.count where end == raw.count || raw[end] == UInt8(ascii: ",") {
            guard tags.count < CacheMetadata.tagsMax else {
                return fault(.tags, "At most \(CacheMetadata.tagsMax) tags.")
            }
            var piece: [UInt8] = []
            try? PercentCoding.decode(query: raw.extracting(start..<end), appendingTo: &piece)
            guard let tag = checkedTag(.tags, piece[...]) else { return }
            tags.append(tag)
            start = end + 1
        }
    }

    private mutating func checkedTag(_ name: Name, _ tag: ArraySlice<UInt8>) -> [UInt8]? {
        guard !tag.isEmpty, tag.count <= Self.tagLengthMax else {
            fault(name, "A tag must be 1 to \(Self.tagLengthMax) bytes long.")
            return nil
        }
        return Array(tag)
    }

    private mutating func fault(_ name: Name, _ detail: String) {
        faults.append(Problem.Fault(parameter: name.rawValue, detail))
    }
}
