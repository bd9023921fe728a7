/// Checks that each page of the log continues the one before, and turns it into a change for the loops. A pure core.
struct ChannelFollower {
    /// The next page begins after this position, or at the start of the log if it is empty.
    private(set) var position = ""

    mutating func applyPage(_ page: ChannelPage) -> ChannelLog.Change {
        var change = ChannelLog.Change(oldest: page.oldest)
        if page.rows.isEmpty, page.newest != position {
            position = ""
            change.restartsAt = ""
        }
        for row in page.rows {
            if let entry = row.entry, entry.previous == position {
                change.entries.append(entry)
            } else if let entry = row.entry, row.position == page.oldest {
                change.restartsAt = entry.previous
                change.entries = [entry]
            } else {
                // A revocation may be missing here, so nothing before this entry can be trusted.
                change.restartsAt = row.position
                change.entries = []
            }
            position = row.position
        }
        change.reachesEnd = position == page.newest
        return change
    }
}
