import CacheEngine
import Reactor
import Web

/// Reads the query parameters of the routes for one key, and collects all their errors.
///
/// These are the busiest routes, so their query is read in one pass, and most values need no allocation. A request that
/// another node forwards has passed no `RequestCheck` here, so this reader also refuses unknown names.
struct CacheQuery {
    enum Name: String, CaseIterable {
        case ttl, stale, tags, acks, refresh, wait, consistency
    }

    /// This and the next three durations are in milliseconds.
    private(set) var ttl: UInt64?
    private(set) var stale: UInt64?
    private(set) var refresh: Interval?
    private(set) var wait = Interval.zero
    private(set) var tags: [[UInt8]] = []
    private(set) var acks: Int?
    /// True for `consistency=local`: the nearest replica may answer a read, even if it is not the primary.
    private(set) var isLocal = false
    private(set) var errors: [Problem.Failure] = []

    static let waitMax = Interval.minutes(1)
    static let refreshMax = Interval.minutes(10)
    static let tagLengthMax = 256
    /// The longest ttl: a hundred years. A ttl is a duration, not a date.
    static let ttlMax = Interval.days(36_500)

    /// Reads `query`, the raw text after the `?`. A parameter that is not in `allowed` is an error. Otherwise a PUT
    /// with a misspelt `ttl` would store its value forever.
    init(_ query: Span<UInt8>, allowed: [Name]) {
        var seen: UInt8 = 0
        var hasWait = false
        var hasRefresh = false
        var pairs = QueryPairs(query)
        while let pair = pairs.nextPair(), errors.count < allowed.count {
            let raw = query.extracting(pair.name)
            guard let index = allowed.firstIndex(where: { PercentCoding.query(raw, spells: $0.rawValue.utf8.span) })
            else {
                let known = allowed.map(\.rawValue).joined(separator: ", ")
                errors.append(Problem.Failure(parameter: String(copying: raw), "Known: \(known)."))
                continue
            }

            let name = allowed[index]
            hasWait = hasWait || name == .wait
            hasRefresh = hasRefresh || name == .refresh
            do throws(QueryError) {
                guard seen & 1 &<< index == 0 else { throw .repeated }
                seen |= 1 &<< index
                try read(name, raw: query.extracting(pair.value ?? 0..<0))
            } catch {
                addError(name, error.detail)
            }
        }

        if stale != nil, ttl == nil { addError(.stale, "Without a ttl an entry never becomes stale: add ttl=.") }
        if hasWait, !hasRefresh { addError(.wait, "Without refresh= there is nothing to wait for: add refresh=.") }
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

    private mutating func read(_ name: Name, raw: Span<UInt8>) throws(QueryError) {
        guard name != .tags, raw.contains(UInt8(ascii: "%")) else { return try read(name, raw) }
        let value = try QueryError.decode(raw)
        try read(name, value.span)
    }

    private mutating func read(_ name: Name, _ value: Span<UInt8>) throws(QueryError) {
        switch name {
        case .ttl: ttl = try Self.duration(value, max: Self.ttlMax).milliseconds
        case .stale: stale = try Self.duration(value, max: Self.ttlMax).milliseconds
        case .refresh: refresh = try Self.duration(value, max: Self.refreshMax)
        case .wait: wait = try Self.duration(value, min: .zero, max: Self.waitMax)
        case .tags: try readTags(value)
        case .acks:
            guard let count = UInt8(String(copying: value)), count <= 4 else {
                throw QueryError("A number from 0 to 4.")
            }
            acks = Int(count)
        case .consistency:
            isLocal = value.isEqual(to: "local")
            guard isLocal else { throw QueryError("The only value is local: the nearest replica may answer.") }
        }
    }

    private static func duration(
        _ value: Span<UInt8>, min: Interval = .milliseconds(1), max: Interval
    ) throws(QueryError) -> Interval {
        let time: Interval
        do throws(DurationText.Failure) {
            time = Interval(try DurationText.parse(value))
        } catch {
            throw QueryError(error.detail)
        }
        guard time >= min, time <= max else {
            throw QueryError(min == .zero ? "At most \(max.text)." : "More than 0 and at most \(max.text).")
        }
        return time
    }

    /// Splits at commas before decoding, so that a tag can contain `%2C`.
    private mutating func readTags(_ raw: Span<UInt8>) throws(QueryError) {
        var start = 0
        for end in 0...raw.count where end == raw.count || raw[end] == UInt8(ascii: ",") {
            guard tags.count < CacheMetadata.tagsMax else { throw QueryError("At most \(CacheMetadata.tagsMax) tags.") }
            let tag = try QueryError.decode(raw.extracting(start..<end))
            guard (1...Self.tagLengthMax).contains(tag.count) else {
                throw QueryError("A tag must be 1 to \(Self.tagLengthMax) bytes long.")
            }
            tags.append(tag)
            start = end + 1
        }
    }

    private mutating func addError(_ name: Name, _ detail: String) {
        errors.append(Problem.Failure(parameter: name.rawValue, detail))
    }
}
