import CLibuv
import Glibc

/// A pipe to a child that carries one bit. The child reads a line if this process has released it, and end-of-file if
/// this process has cut it or has died, from any signal.
package final class Lifeline {
    /// This process keeps it open too, so that writing never breaks the pipe.
    let childsEnd: Int32
    private var ownEnd: Int32?

    package init() throws(UVError) {
        var pair: [Int32] = [-1, -1]
        try UV.check(unsafe uv_pipe(&pair, 0, 0), "cannot make a pipe")
        childsEnd = pair[0]
        ownEnd = pair[1]
    }

    deinit {
        cut()
        close(childsEnd)
    }

    package func release() {
        if let ownEnd { _ = unsafe write(ownEnd, "\n", 1) }
        cut()
    }

    package func cut() {
        if let ownEnd { close(ownEnd) }
        ownEnd = nil
    }
}
