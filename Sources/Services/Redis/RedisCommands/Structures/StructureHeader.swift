import CacheEngine
import Reactor
import Structures

/// Element 0 of a hash, set or sorted set: a zero byte, the layout, and for `hashed` a salt of 8 bytes. A hash with
/// deadlines adds its `FieldTimes`. The header comes with the first member and goes with the last.
struct StructureHeader {
    /// A structure never returns to `small` or `integers`, as in Redis.
    enum Layout: UInt8 {
        /// Searched linearly.
        case small = 0
        /// Searched by the salted hashes of names, so clients cannot provoke collisions.
        case hashed = 1
        /// A set of integers in ascending order.
        case integers = 2
    }

    /// A `small` structure has at most this many members.
    static let smallCountMax = 128
    /// Redis leaves its compact encodings for a longer member. Here that matters only to OBJECT ENCODING.
    static let compactLengthMax = 64
    /// Lower first bytes are left to the header, to the scores of a sorted set, and to the deadlines of fields.
    static let hashMin: UInt64 = 0x0200_0000

    let layout: Layout
    private let salt: UInt64
    var times = FieldTimes()

    init(_ layout: Layout) {
        self.layout = layout
        salt = layout == .hashed ? Sampling.seed() : 0
    }

    @inline(__always)
    init(of elements: borrowing Elements) {
        var layout = UInt8(0)
        var salt = UInt64(0)
        var times = FieldTimes()
        if !elements.isEmpty {
            elements.withElement(at: 0) { header in
                layout = header.bigEndian(UInt8.self, at: 1)
                if header.count > 2 { salt = header.bigEndian(UInt64.self, at: 2) }
                times = FieldTimes(header: header)
            }
        }
        self.layout = Layout(rawValue: layout) ?? .small
        self.salt = salt
        self.times = times
    }

    /// Adds or replaces element 0.
    func write(to elements: inout Elements) {
        var head = ElementHead()
        head.append(UInt64(layout.rawValue), byteCount: 2)
        if layout == .hashed { head.append(salt, byteCount: 8) }
        var more = ElementHead()
        if times.first != 0 { for time in [times.first, times.end] { more.append(time, byteCount: 8) } }
        head.joined(more.span, Span()) { element in
            if elements.isEmpty { elements.append(element) } else { elements.replace(at: 0, with: element) }
        }
    }

    /// From `hashMin` to 2^32 - 1.
    @inline(__always)
    func hash(of name: Span<UInt8>) -> UInt64 {
        Self.hashMin + XXH3.hash(name, seed: salt) % (1 << 32 - Self.hashMin)
    }
}

extension Elements {
    /// The first position behind the header whose element is not below `head`.
    @inline(__always)
    func position(notBelow head: ElementHead) -> Int {
        Swift.min(Swift.max(1, firstIndex(notBelow: head.span)), count)
    }

    /// The first position whose element begins with `hash` or a greater one.
    @inline(__always)
    func position(ofHash hash: UInt64) -> Int { position(notBelow: ElementHead(hash: hash)) }

    /// Removes members, and the header with the last of them.
    mutating func removeMembers(_ positions: Range<Int>) {
        remove(positions.count >= count - 1 ? 0..<count : positions)
    }
}
