import CacheEngine
import Reactor
import Structures

/// A sorted set. The stored format, behind the `StructureHeader`, has two sections:
///
///     0x01, score (8 bytes), member           for each member, in order
///     hash of the member (4 bytes), score     for each member, by hash; only in the layout `hashed`
///
/// The second section finds a member's score. It omits the member, which may be a whole job, so a hit is confirmed in
/// the first. Scores are stored as `Score.bits`.
struct SortedSetValue: StructureValue {
    static var kind: ValueKind { .sortedSet }
    private static let memberOffset = 9

    var elements: Elements
    private var header: StructureHeader

    /// A member that `find` has found.
    struct Entry {
        let score: Double
        let rank: Int
        /// Its position in the second section.
        fileprivate let indexPosition: Int?
    }

    @inline(__always)
    init(_ elements: consuming Elements) {
        header = StructureHeader(of: elements)
        self.elements = elements
    }

    var isHashed: Bool { header.layout == .hashed }
    var count: Int { max(0, elements.count - 1) / (isHashed ? 2 : 1) }

    // MARK: Reading

    func find(_ member: Span<UInt8>) -> Entry? {
        var found: Entry?
        guard isHashed else {
            var rank = 0
            forEach(in: 0..<count) { name, score in
                if name.isEqual(to: member) { found = Entry(score: score, rank: rank, indexPosition: nil) }
                rank += 1
                return found == nil
            }
            return found
        }
        let hash = header.hash(of: member)
        let probe = ElementHead(hash: hash)
        let position = elements.scan(from: probe.span) { element in
            guard element.bigEndian(UInt32.self, at: 0) == hash else { return false }
            let score = Score.value(element.bigEndian(UInt64.self, at: 4))
            found = rank(of: member, score).map { Entry(score: score, rank: $0, indexPosition: nil) }
            return found == nil
        }
        return found.map { Entry(score: $0.score, rank: $0.rank, indexPosition: position) }
    }

    /// Shows the members with these ranks and their scores until `body` returns false.
    @inline(__always)
    func forEach(in ranks: Range<Int>, reversed: Bool = false, _ body: (Span<UInt8>, Double) -> Bool) {
        guard !ranks.isEmpty else { return }
        elements.forEach(in: ranks.lowerBound + 1..<ranks.upperBound + 1, reversed: reversed) { element in
            body(
                element.extracting(droppingFirst: Self.memberOffset), Score.value(element.bigEndian(UInt64.self, at: 1))
            )
        }
    }

    func append(_ ranks: Range<Int>, reversed: Bool = false, withScores: Bool, to list: inout StringList) {
        forEach(in: ranks, reversed: reversed) { member, score in
            list.append(member)
            if withScores { list.append(score: score) }
            return !list.isOverfull
        }
    }

    /// The number of members whose `Score.bits` are below `bits`.
    func rank(ofBits bits: UInt64) -> Int {
        count > 0 ? min(elements.position(notBelow: Self.head(bits)) - 1, count) : 0
    }

    /// The rank of the first member that is not `isBelow`, if the members are in the order of their names.
    func firstRank(notBelow isBelow: (Span<UInt8>) -> Bool) -> Int {
        (0..<count).partitioningIndex { rank in
            !elements.withElement(at: rank + 1) { isBelow($0.extracting(droppingFirst: Self.memberOffset)) }
        }
    }

    /// The cursor is the score's 53 highest bits, since clients in JavaScript and Lua keep it in a double.
    func continueScan(_ scan: inout MemberScan) {
        guard !isHashed || scan.cursor < 1 << 53 else { return }
        forEach(in: (isHashed ? rank(ofBits: scan.cursor << 11) : 0)..<count) { member, score in
            guard scan.reaches(Score.bits(score) >> 11) else { return false }
            guard scan.matches(member) else { return true }
            let text = Array(RESPNumberText.text(of: score).utf8)
            scan.found.append(member)
            scan.found.append(text.span)
            return true
        }
    }

    private func rank(of member: Span<UInt8>, _ score: Double) -> Int? {
        Self.head(Score.bits(score)).joined(member, Span()) { element in
            var isThere = false
            let position = elements.scan(from: element) { found in
                isThere = found.isEqual(to: element)
                return false
            }
            return isThere && position >= 1 && position <= count ? position - 1 : nil
        }
    }

    // MARK: Changing

    /// Adds a member, or gives a new score to the one that `find` has just returned as `old`.
    mutating func set(_ member: Span<UInt8>, to score: Double, replacing old: Entry?) {
        if elements.isEmpty {
            header = StructureHeader(.small)
            header.write(to: &elements)
        }
        let bits = Score.bits(score)
        if isHashed { index(member, bits, at: old?.indexPosition) }
        Self.head(bits).joined(member, Span()) { element in
            guard let own = old.map({ $0.rank + 1 }) else {
                elements.put(element, notBelow: element) { _ in .insertBefore }
                return
            }
            let position = max(1, elements.firstIndex(notBelow: element))
            guard position != own, position != own + 1 else { return elements.replace(at: own, with: element) }
            elements.remove(own..<own + 1)
            elements.insert(element, at: position > own ? position - 1 : position)
        }
        if !isHashed, count > StructureHeader.smallCountMax { convertToHashed() }
    }

    mutating func remove(_ entry: Entry) {
        guard count > 1 else { return elements.remove(0..<elements.count) }
        if let position = entry.indexPosition { elements.remove(position..<position + 1) }
        elements.remove(entry.rank + 1..<entry.rank + 2)
    }

    mutating func remove(ranks: Range<Int>) {
        guard !ranks.isEmpty else { return }
        guard ranks.count < count else { return elements.remove(0..<elements.count) }
        let indexed = isHashed ? indexEntries(of: ranks) : []
        elements.remove(ranks.lowerBound + 1..<ranks.upperBound + 1)
        for (hash, bits) in indexed {
            var position = elements.position(ofHash: hash)
            var isFound = false
            elements.forEach(in: position..<elements.count) { element in
                guard element.bigEndian(UInt32.self, at: 0) == hash else { return false }
                isFound = element.bigEndian(UInt64.self, at: 4) == bits
                if !isFound { position += 1 }
                return !isFound
            }
            if isFound { elements.remove(position..<position + 1) }
        }
    }

    /// Entries with the same hash are in no order, so one can be overwritten where it is.
    private mutating func index(_ member: Span<UInt8>, _ bits: UInt64, at position: Int?) {
        let hash = header.hash(of: member)
        let entry = Self.indexEntry(hash, bits)
        if let position {
            elements.replace(at: position, with: entry.span)
        } else {
            let probe = ElementHead(hash: hash)
            elements.put(entry.span, notBelow: probe.span) { _ in .insertBefore }
        }
    }

    private mutating func convertToHashed() {
        let ranks = 0..<count
        header = StructureHeader(.hashed)
        header.write(to: &elements)
        for (hash, bits) in indexEntries(of: ranks) {
            let entry = Self.indexEntry(hash, bits)
            elements.append(entry.span)
        }
    }

    /// Sorted by hash, which also visits each leaf of the second section only once.
    private func indexEntries(of ranks: Range<Int>) -> [(hash: UInt64, bits: UInt64)] {
        var entries: [(hash: UInt64, bits: UInt64)] = []
        forEach(in: ranks) { member, score in
            entries.append((header.hash(of: member), Score.bits(score)))
            return true
        }
        entries.sort { $0.hash < $1.hash }
        return entries
    }

    @inline(__always)
    private static func head(_ bits: UInt64) -> ElementHead {
        var head = ElementHead()
        head.append(1, byteCount: 1)
        head.append(bits, byteCount: 8)
        return head
    }

    @inline(__always)
    private static func indexEntry(_ hash: UInt64, _ bits: UInt64) -> ElementHead {
        var head = ElementHead()
        head.append(hash, byteCount: 4)
        head.append(bits, byteCount: 8)
        return head
    }
}

/// Doubles as unsigned numbers in the same order.
enum Score {
    /// Negative zero counts as zero.
    @inline(__always)
    static func bits(_ score: Double) -> UInt64 { score < 0 ? ~score.bitPattern : score.bitPattern | 1 << 63 }

    /// NaN, which only a malformed element spells, reads as zero.
    @inline(__always)
    static func value(_ bits: UInt64) -> Double {
        let score = Double(bitPattern: bits >> 63 == 1 ? bits & ~(1 << 63) : ~bits)
        return score.isNaN ? 0 : score
    }
}
