/// Carries a value that is not Sendable through other threads, or into an actor, and back to the loop that owns it.
package struct LoopBound<Value>: @unchecked Sendable {
    // Wrapping and unwrapping both trap off the loop.

    private let bound: Value
    private let loop: EventLoop

    package init(_ value: Value, on loop: EventLoop) {
        loop.assertInLoop()
        bound = value
        self.loop = loop
    }

    package var value: Value {
        loop.assertInLoop()
        return bound
    }
}
