/// For a class that is not tied to a loop when it is made, but must then be used on one loop only.
package struct OneLoop {
    private var loop: EventLoop?

    package init() {}

    /// Traps unless the caller is on the same loop as the first caller.
    package mutating func assertSame() {
        if let loop { loop.assertInLoop() } else { loop = EventLoop.current }
    }
}
