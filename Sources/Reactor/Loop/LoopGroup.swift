/// The event loops of a node.
package final class LoopGroup: Sendable {
    package let loops: [EventLoop]
    package let meeting: LoopMeeting

    /// Starts `count` loops. Throws when the process has no room for them.
    package init(count: Int) throws {
        precondition(count > 0, "a group needs a loop")
        loops = try (0..<count).map { try EventLoop(index: $0) }
        meeting = LoopMeeting(loops)
        for loop in loops {
            loop.execute { loop.watchLag() }
        }
    }

    /// Ends the loops once their handles are closed. From a thread that is none of theirs.
    package func stopAndJoin() {
        for loop in loops { loop.stopAndJoin() }
    }
}
