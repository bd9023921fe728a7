/// A core's state contradicts itself, which is always a bug.
///
/// The larger cores have a method `checkInvariants()`. The simulator calls it after each step, and real nodes by an
/// `InvariantSchedule`. It throws instead of trapping, so that the simulator can name the seed and shrink its faults.
package struct BrokenInvariant: Error, Equatable {
    /// The rule that does not hold.
    package let rule: String

    package init(_ rule: String) { self.rule = rule }
}

package func invariant(_ holds: Bool, _ rule: StaticString) throws(BrokenInvariant) {
    guard holds else { throw BrokenInvariant("\(rule)") }
}

extension Sequence {
    /// Whether `areInOrder` holds for each element and the one after it.
    @inlinable
    package func isSorted(by areInOrder: (Element, Element) -> Bool) -> Bool {
        var previous: Element?
        for element in self {
            if let previous, !areInOrder(previous, element) { return false }
            previous = element
        }
        return true
    }
}
