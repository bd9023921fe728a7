/// How often something happened, how often it went wrong, and the sum of its values.
///
/// Durations are added up in microseconds. As whole numbers they stay exact up to 2^53, which is 285 years.
package struct Tally: Hashable, Sendable {
    package var count: UInt64
    package var errors: UInt64
    package var sum: Double

    package init(count: UInt64 = 0, errors: UInt64 = 0, sum: Double = 0) {
        self.count = count
        self.errors = errors
        self.sum = sum
    }

    /// Zero without any values.
    package var average: Double { count == 0 ? 0 : sum / Double(count) }

    package static func += (left: inout Tally, right: Tally) {
        left.count &+= right.count
        left.errors &+= right.errors
        left.sum += right.sum
    }
}

/// Tallies of the latest slots of time, each of the same length. Reading and writing name the present slot, so slots
/// that nothing was recorded in need no timer to empty them.
struct TallyRing: Sendable {
    /// 16 bytes: a slot is too short for more than four billion values.
    private struct Slot {
        var count: UInt32 = 0
        var errors: UInt32 = 0
        var sum = 0.0
    }

    private var slots: [Slot]
    /// The slot that was written last.
    private var latest: UInt64 = 0

    init(slots count: Int) {
        slots = Array(repeating: Slot(), count: count)
    }

    mutating func add(isError: Bool, value: Double, in slot: UInt64) {
        advance(to: slot)
        let index = Int(latest % UInt64(slots.count))
        slots[index].count &+= 1
        slots[index].errors &+= isError ? 1 : 0
        slots[index].sum += value
    }

    /// Sums the `count` slots that end with `slot`.
    func sum(last count: Int, upTo slot: UInt64) -> Tally {
        var sum = Tally()
        for age in 0..<UInt64(count) where age <= slot { sum += self[slot - age] }
        return sum
    }

    subscript(slot: UInt64) -> Tally {
        guard slot <= latest, latest - slot < UInt64(slots.count) else { return Tally() }
        let found = slots[Int(slot % UInt64(slots.count))]
        return Tally(count: UInt64(found.count), errors: UInt64(found.errors), sum: found.sum)
    }

    private mutating func advance(to slot: UInt64) {
        guard slot > latest else { return }
        for step in 0..<min(slot - latest, UInt64(slots.count)) {
            slots[Int((slot - step) % UInt64(slots.count))] = Slot()
        }
        latest = slot
    }
}
