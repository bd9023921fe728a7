import CacheEngine
import Reactor
import Structures

/// The deadlines of a hash's fields, in milliseconds since 1970. Each is two elements between the header and the
/// members, sorted by their bytes:
///
///     01 00, deadline (8 bytes), name                     by time
///     01 01, length of the name (4), name, deadline (8)   by name
///
/// As elements they travel with every journal, snapshot, log and copy. Only commands at the primary remove a field:
/// splices go by position, so code that applies or replays them must find the same elements.
extension NameTable {
    private static let byTime: UInt64 = 0x0100
    private static let byName: UInt64 = 0x0101
    private static let nameOffset = 10

    /// Zero: it has none.
    func deadline(of name: Span<UInt8>) -> UInt64 { deadlineCount > 0 ? entry(of: name).deadline : 0 }

    /// Zero removes it. The field has to exist, and `settleHeader` to follow.
    mutating func setDeadline(_ deadline: UInt64, of name: Span<UInt8>) {
        let old = self.deadline(of: name)
        guard deadline != old else { return }
        if !isHashed { convertToHashed() }
        if old != 0 {
            let index = entry(of: name).position
            elements.remove(index..<index + 1)
            let first = Self.timeHead(old).joined(name, Span()) { elements.firstIndex(notBelow: $0) }
            if first > 0, first < elements.count { elements.remove(first..<first + 1) }
        }
        if deadline != 0 {
            var time = ElementHead()
            time.append(deadline, byteCount: 8)
            Self.timeHead(deadline).joined(name, Span()) { insertInOrder($0) }
            Self.nameHead(name).joined(name, time.span) { insertInOrder($0) }
        }
        countDeadlines()
    }

    /// Fields whose deadline has come.
    func expiredCount(at now: UInt64) -> Int {
        guard deadlineCount > 0 else { return 0 }
        return min(elements.position(notBelow: Self.timeHead(now + 1)) - 1, deadlineCount, count)
    }

    /// Removes the fields whose deadline has come, the earliest first. Returns how many.
    @discardableResult
    mutating func removeExpired(at now: UInt64, countMax: Int = .max) -> Int {
        let due = min(expiredCount(at: now), countMax)
        for _ in 0..<due where deadlineCount > 0 && !elements.isEmpty {
            let name = Array(elements[1].dropFirst(Self.nameOffset))
            _ = remove(name.span)
        }
        return due
    }

    /// Writes the header's times, if they have changed.
    mutating func settleHeader() {
        guard !elements.isEmpty else { return }
        func time(_ position: Int) -> UInt64 { elements.withElement(at: position) { $0.bigEndian(UInt64.self, at: 2) } }
        countDeadlines()
        var times = FieldTimes()
        if deadlineCount > 0 {
            times = FieldTimes(first: time(1), end: deadlineCount == count ? time(deadlineCount) : 0)
        }
        guard times != header.times else { return }
        header.times = times
        header.write(to: &elements)
    }

    mutating func countDeadlines() {
        deadlineCount = isHashed ? max(0, elements.position(ofHash: StructureHeader.hashMin) - 1) / 2 : 0
    }

    private func entry(of name: Span<UInt8>) -> (position: Int, deadline: UInt64) {
        Self.nameHead(name).joined(name, Span()) { probe in
            var deadline: UInt64 = 0
            let position = elements.scan(from: probe) { found in
                if found.extracting(first: probe.count).isEqual(to: probe) {
                    deadline = found.bigEndian(UInt64.self, at: probe.count)
                }
                return false
            }
            return (position, deadline)
        }
    }

    private mutating func insertInOrder(_ element: Span<UInt8>) {
        elements.put(element, notBelow: element) { _ in .insertBefore }
    }

    private static func timeHead(_ deadline: UInt64) -> ElementHead {
        var head = ElementHead()
        head.append(byTime, byteCount: 2)
        head.append(deadline, byteCount: 8)
        return head
    }

    private static func nameHead(_ name: Span<UInt8>) -> ElementHead {
        var head = ElementHead()
        head.append(byName, byteCount: 2)
        head.append(UInt64(name.count), byteCount: 4)
        return head
    }
}
