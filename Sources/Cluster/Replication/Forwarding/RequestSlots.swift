/// Requests under way, found by number without hashing: the low bits of a number are an index into a ring, and numbers
/// whose slot is taken are skipped. Numbers rise, so they also give the order of the requests.
struct RequestSlots<Request: AnyObject> {
    private let loop: Int
    /// The count in the last number that was issued or skipped.
    private var last: UInt64
    /// A power of two in size, and at most half full.
    private var ring = [(number: ForwardNumber, request: Request)?](repeating: nil, count: sizeMin)
    private(set) var count = 0

    private static var sizeMin: Int { 64 }

    init(loop: Int, after last: UInt64) {
        self.loop = loop
        self.last = last
    }

    /// The number for the next `insert`.
    mutating func nextNumber() -> ForwardNumber {
        if count * 2 >= ring.count { resize(to: ring.count * 2) }
        while true {
            last += 1
            let number = ForwardNumber(loop: loop, count: last)
            if case nil = ring[index(of: number)] { return number }
        }
    }

    mutating func insert(_ request: Request, as number: ForwardNumber) {
        ring[index(of: number)] = (number, request)
        count += 1
    }

    mutating func remove(_ number: ForwardNumber) {
        ring[index(of: number)] = nil
        count -= 1
    }

    subscript(number: ForwardNumber) -> Request? {
        guard let slot = ring[index(of: number)], slot.number == number else { return nil }
        return slot.request
    }

    /// The matching requests, sorted by number.
    func all(where isIncluded: (Request) -> Bool) -> [Request] {
        guard count > 0 else { return [] }
        return ring.compactMap { $0.flatMap { isIncluded($0.request) ? $0 : nil } }
            .sorted { $0.number < $1.number }.map(\.request)
    }

    mutating func shrinkIfEmpty() {
        if count == 0, ring.count > Self.sizeMin { resize(to: Self.sizeMin) }
    }

    private func index(of number: ForwardNumber) -> Int { Int(truncatingIfNeeded: number.rawValue) & (ring.count - 1) }

    private mutating func resize(to size: Int) {
        let slots = ring
        ring = Array(repeating: nil, count: size)
        for case let slot? in slots { ring[index(of: slot.number)] = slot }
    }
}
