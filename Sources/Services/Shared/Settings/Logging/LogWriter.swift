package import Reactor
import Synchronization

/// Writes the log on its own thread, so that a terminal stopped with Ctrl-S, or a pipe that nobody reads, never blocks
/// a loop. Lines that arrive while the queue is full are dropped and counted.
package final class LogWriter: Sendable {
    /// The queue's capacity in bytes.
    package static let bytesMax = 1 << 20
    /// The number of lines dropped since the process started.
    package static var droppedTotal: UInt64 { dropped.load(ordering: .relaxed) }

    private static let dropped = Atomic<UInt64>(0)

    private let queue: Queue
    private let thread: WorkThread<String>

    /// The state that both threads share.
    private final class Queue: Sendable {
        let bytes = Atomic<Int>(0)
        /// Lines dropped since the last notice.
        let gap = Atomic<UInt64>(0)
    }

    /// `output` may block. `notice` makes the line that reports how many lines were dropped.
    package init(
        output: @escaping @Sendable (String) -> Void = HostProcess.writeToStandardError,
        notice: @escaping @Sendable (_ dropped: UInt64) -> String
    ) throws(UVError) {
        let queue = Queue()
        self.queue = queue
        thread = try WorkThread { lines in
            for line in lines {
                output(line)
                let gap = queue.gap.exchange(0, ordering: .relaxed)
                if gap > 0 { output(notice(gap)) }
                queue.bytes.subtract(line.utf8.count, ordering: .relaxed)
            }
        }
    }

    /// From any thread. Never blocks.
    package func write(_ line: String) {
        let size = line.utf8.count
        guard queue.bytes.add(size, ordering: .relaxed).newValue <= Self.bytesMax else {
            queue.bytes.subtract(size, ordering: .relaxed)
            queue.gap.add(1, ordering: .relaxed)
            Self.dropped.add(1, ordering: .relaxed)
            return
        }
        thread.send(line)
    }

    /// Whether all queued lines have been written.
    package var isIdle: Bool { queue.bytes.load(ordering: .relaxed) == 0 }
}
