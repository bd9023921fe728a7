package import Reactor
import Synchronization

/// Decides whether a connection's commands are dropped because their client has hung up (durable rule: hang-ups). Any
/// loop may ask.
///
/// A client that times out connects again and repeats its command, so the first copy must not run too. But a client
/// that has only closed its sending side looks the same, and expects its commands to run. So only a long wait for an
/// outage drops a command. From then on, no command of that connection begins, or it would run without the one before.
package final class ClientPresence: Sendable {
    private let hasHungUp: @Sendable () -> Bool
    private let isClosed = Atomic(false)
    private let hasDropped = Atomic(false)

    /// Half of the shortest timeout that a common client has by default.
    package static let waitMin = Interval.milliseconds(500)

    /// - Parameter hasHungUp: asks the socket.
    package init(hasHungUp: @escaping @Sendable () -> Bool) { self.hasHungUp = hasHungUp }

    package var isDropped: Bool { hasDropped.load(ordering: .relaxed) }

    /// Call it before a command begins that has waited this long for an outage or a pause. Returns `isDropped`.
    package func dropIfGone(afterWaiting time: Interval) -> Bool { time >= Self.waitMin ? dropIfGone() : isDropped }

    /// The same without a least wait, for a blocked pop: it would take an item for nobody.
    package func dropIfGone() -> Bool {
        // The socket is asked first, because after a close its descriptor may belong to another.
        if !isDropped, hasHungUp() || isClosed.load(ordering: .relaxed) { hasDropped.store(true, ordering: .relaxed) }
        return isDropped
    }

    package func noteClosed() { isClosed.store(true, ordering: .relaxed) }
}
