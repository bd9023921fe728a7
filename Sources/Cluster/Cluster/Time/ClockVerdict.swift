/// Whose clock is too far off to stamp anything (Cache rule 15).
///
/// Only who is behind can tell: a message that is late makes a clock look slow, never fast. So everybody says whom it
/// finds ahead by more than `HybridClock.aheadMax`, and all come to the same verdict. A node is astray if half of the
/// members find it ahead, or if it finds more than half of them ahead: of two, the faster one.
package enum ClockVerdict {
    /// - Parameters:
    ///   - present: the members, by id.
    ///   - ahead: by who says so, those whom it finds ahead.
    package static func astray(among present: [NodeID], ahead: [NodeID: [NodeID]]) -> [NodeID] {
        guard !ahead.isEmpty else { return [] }
        return present.filter { id in
            isAstray(
                findingItAhead: present.count { ahead[$0]?.contains(id) ?? false },
                foundAhead: present.count { ahead[id]?.contains($0) ?? false }, of: present.count)
        }
    }

    /// - Parameter count: of the members, this one among them.
    package static func isAstray(findingItAhead accusers: Int, foundAhead accused: Int, of count: Int) -> Bool {
        count > 1 && (2 * accusers >= count || 2 * accused > count)
    }
}
