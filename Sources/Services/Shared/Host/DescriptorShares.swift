/// How the open files that a node may have are shared out.
package struct DescriptorShares {
    /// The process's file descriptor limit.
    package let limit: Int
    package let loops: Int

    package init(limit: Int, loops: Int) {
        self.limit = limit
        self.loops = loops
    }

    /// Clients of one loop and port for whom there was no room, and who are told so, at a time. Further ones are closed
    /// at once.
    package var turnedAway: Int { min(512, max(2, limit / (100 * loops))) }

    /// Connections of HTTP and of the Redis protocol each, so that neither takes the descriptors of the other. What is
    /// left is for clients that are turned away, a few for each loop, the listeners, standard streams, links of other
    /// nodes, and files.
    package var connections: Int { max(16, (limit - 192 - 16 * loops - 3 * turnedAway * loops) / 2) }
}
