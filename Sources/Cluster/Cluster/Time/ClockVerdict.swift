/// Decides which nodes' clocks are too far off to stamp writes (cache rule: clock skew).
///
/// Only a node that is behind can be sure: a delayed message makes a clock look slow, never fast. So each node reports
/// the members that are ahead of it by more than `HybridClock.aheadMax`, and all reach the same verdict. A node is
/// astray if at least half of the members find it ahead, or if it finds more than half of them ahead. With two nodes,
/// the faster one is astray.
package enum ClockVerdict {
    /// - Parameters:
    ///   - present: the members, by id.
    ///   - ahead: for each member, the members that it finds ahead.
    package static func skewedNodes(among present: [NodeID], ahead: [NodeID: [NodeID]]) -> [NodeID] {
        guard !ahead.isEmpty else { return [] }
        return present.filter { id in
            isAstray(
                findingItAhead: present.count { ahead[$0]?.contains(id) ?? false },
                foundAhead: present.count { ahead[id]?.contains($0) ?? false }, of: present.count)
        }
    }

    /// - Parameter count: the number of members, including the one being judged.
    package static func isAstray(findingItAhead accusers: Int, foundAhead accused: Int, of count: Int) -> Bool {
        count > 1 && (2 * accusers >= count || 2 * accused > count)
    }
}
