import DequeModule
package import Reactor

/// Makes and removes the drafts of a node's redo logs, one at a time and away from the databases' threads. A burst of
/// traffic makes all partitions busy at once, and zero-filling all their drafts together would hold up every commit.
/// Used on one loop.
package final class RedoPreallocator {
    private struct Request {
        let task: RedoCore.DraftTask
        let file: JobFile
        let completion: (Result<Void, HostFile.Failure>) -> Void
    }

    private let loop: EventLoop
    /// At most two for each file.
    private var waiting: Deque<Request> = []
    private var running: Request?

    package init(loop: EventLoop) { self.loop = loop }

    func perform(
        _ task: RedoCore.DraftTask, for file: JobFile,
        completion: @escaping (Result<Void, HostFile.Failure>) -> Void = { _ in }
    ) {
        waiting.append(Request(task: task, file: file, completion: completion))
        runNext()
    }

    /// The file has closed. Drops its waiting requests, and removes a draft that is being made.
    func cancel(for file: JobFile) {
        waiting.removeAll { $0.file.path == file.path }
        if running?.file.path == file.path { perform(.remove, for: file) }
    }

    private func runNext() {
        guard running == nil, let request = waiting.popFirst() else { return }
        running = request
        loop.offload { [task = request.task, file = request.file] in
            Result { () throws(HostFile.Failure) in
                switch task {
                case .make: try file.makeRedoLogDraft()
                case .remove: file.removeRedoLogDraft()
                }
            }
        } completion: { [self] result in
            running = nil
            request.completion(result)
            runNext()
        }
    }
}
