/// The change of peer address that made a starting node take its cluster for a copy (`SavedRoster.copied`).
///
/// That verdict rests on one node's settings file, which may only be outdated. The roster in force settles it.
package struct AddressChange: Hashable, Sendable {
    private let former: String
    private let new: String

    package init(from former: String, to new: String) {
        self.former = former
        self.new = new
    }

    /// Returns nil for anything but a `text`.
    package init?(_ text: String) {
        let words = text.split(separator: " ")
        guard words.count == 4, words[0] == "from", words[2] == "to" else { return nil }
        self.init(from: String(words[1]), to: String(words[3]))
    }

    /// The form that is stored and shown.
    package var text: String { "from \(former) to \(new)" }

    /// Whether the cluster runs at the former address. A copy that moves on to a third address is still a copy.
    package func isUndone(in roster: Roster) -> Bool {
        let addresses = roster.nodes.map(\.peerAddress)
        return addresses.contains(former) && !addresses.contains(new)
    }
}
