package import Cluster
import Reactor

/// The internal keys under which Tribe's channels service stores its events. Reading them counts as neither a hit nor a
/// miss.
package enum ChannelKeys {
    package static let names = ["tribe:channels:log", "tribe:channels:keys"]
    package static var database: DatabaseNumber { DatabaseNumber.all[number] }

    private static let number = 15

    @inline(__always)
    static func contains(_ key: Span<UInt8>) -> Bool { DatabaseID(of: key).shown.index == number && hasName(of: key) }

    private static func hasName(of key: Span<UInt8>) -> Bool {
        for name in names where DatabaseID.name(of: key).isEqual(to: name.utf8.span) { return true }
        return false
    }
}
