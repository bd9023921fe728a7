/// The time after a long stall in which clients' changes are refused: they may have waited in their sockets, and their
/// clients may have repeated them at other nodes (Cache rule 11). All times are monotonic milliseconds.
package struct StaleWindow: Sendable {
    /// Changes that waited behind a shorter stall still run. The promise is 2 s; the rest is margin.
    private static let stallMax: UInt64 = 3_000
    /// Requests that are read this soon after a stall count as sent during it.
    private static let length: UInt64 = 100

    /// The window lasts until this time, and beyond it while the node mistrusts itself. Nil if there is no window.
    private var end: UInt64?

    package init() {}

    /// - Parameter wasTrusted: the node had recovered from its previous stall.
    package mutating func stalled(for idle: UInt64, at now: UInt64, isAlone: Bool, wasTrusted: Bool) {
        if idle > Self.stallMax, !isAlone {
            end = now + Self.length
        } else if !isOpen(at: now, isTrusted: wasTrusted) {
            end = nil
        }
    }

    /// Whether changes are refused now.
    package func isOpen(at now: UInt64, isTrusted: Bool) -> Bool { end.map { !isTrusted || now < $0 } ?? false }
}
