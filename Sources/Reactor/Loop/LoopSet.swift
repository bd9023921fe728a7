/// The event loops of a node.
package final class LoopSet: Sendable {
    package let loops: [EventLoop]
    package let meeting: LoopBarrier

    /// Starts `count` loops. Throws when the process lacks the resources for them.
    package init(count: Int) throws {
        precondition(count > 0, "a group needs a loop")
        loops = try (0..<count).map { try EventLoop(index: $0) }
        meeting = LoopBarrier(loops)
        for loop in loops {
            loop.execute { loop.watchLag() }
        }
    }

    /// Stops the loops once their handles are closed. Do not call it on one of them.
    package func stopAndJoin() {
        for loop in loops { loop.stopAndJoin() }
    }
}
