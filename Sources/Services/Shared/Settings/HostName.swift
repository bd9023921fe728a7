import Cluster

/// Validates DNS host names.
enum HostName {
    /// Accepts labels of letters, digits and dashes. The last needs a letter, to rule out mistyped IP addresses.
    static func isValid(_ text: String) -> Bool {
        let labels = text.split(separator: ".", omittingEmptySubsequences: false)
        let areLabels = labels.allSatisfy { label in
            (1...63).contains(label.utf8.count) && !label.hasPrefix("-") && !label.hasSuffix("-")
                && label.utf8.allSatisfy { $0 == UInt8(ascii: "-") || isAlphanumeric($0) }
        }
        return areLabels && text.utf8.count <= RosterNode.hostLengthMax
            && labels.last?.utf8.contains { $0 > UInt8(ascii: "9") } ?? false
    }

    /// Like `isValid`, but also accepts a wildcard for the first label, as in `*.example.com`.
    static func isPattern(_ text: String) -> Bool { isValid(text.hasPrefix("*.") ? String(text.dropFirst(2)) : text) }

    private static func isAlphanumeric(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"):
            true
        default: false
        }
    }
}

/// The names that requests may carry in `Host`, besides addresses and names without dots; see `BrowserRules`.
package struct HostNames: Sendable {
    package var roster: [String] = []
    /// The setting `hostNames`.
    package var settings: [String] = []
    package var certificate: [String] = []

    package init(roster: [String] = [], settings: [String] = [], certificate: [String] = []) {
        self.roster = roster
        self.settings = settings
        self.certificate = certificate
    }

    package var all: [String] { roster + settings + certificate }
}
