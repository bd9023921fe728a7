/// Divides a node's file descriptors among their uses.
package struct DescriptorShares {
    /// The process's file descriptor limit.
    package let limit: Int
    package let loops: Int

    package init(limit: Int, loops: Int) {
        self.limit = limit
        self.loops = loops
    }

    /// How many clients over the connection limit can be sent an error at a time, per loop and port. Further
    /// connections are closed at once.
    package var turnedAway: Int { min(512, max(2, limit / (100 * loops))) }

    /// The connection limit for HTTP and for Redis each, so that neither takes the other's descriptors. The rest is
    /// reserved for clients that are turned away, a few per loop, listeners, standard streams, peer links and files.
    package var connections: Int { max(16, (limit - 192 - 16 * loops - 3 * turnedAway * loops) / 2) }
}
