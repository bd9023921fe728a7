import Reactor

/// Knows the room on the disk of the data directory. It asks on another thread, because a failing disk may never
/// answer. On one loop.
final class DiskWatch {
    /// Both numbers are 0 on a node without a data directory. Nil: unknown.
    private(set) var space: DiskSpace?
    private let loop: EventLoop
    private let path: String?
    private var isAsking = false
    private var dueAt = MonotonicTime.zero

    /// The time between two measurements.
    private static let interval = Interval.seconds(5)

    init(loop: EventLoop, path: String?) {
        self.loop = loop
        self.path = path
        space = path == nil ? DiskSpace(free: 0, total: 0) : nil
    }

    func maybeMeasure() {
        guard let path, loop.monotonicNow >= dueAt else { return }
        dueAt = loop.monotonicNow + Self.interval
        guard !isAsking else {
            space = nil
            return
        }
        isAsking = true
        loop.offload {
            DiskSpace(at: path)
        } completion: { [self] found in
            space = found
            isAsking = false
        }
    }
}
