import Reactor

/// The thread that writes a redo log's batches. It ends when this object is released, after any batch under way.
final class RedoLogWriter {
    private let thread: WorkThread<RedoBatch>

    /// `ended` is called on that thread, once for each batch, with its error if it has one. Returns nil if the thread
    /// cannot be started.
    init?(_ file: SyncedFile, ended: @escaping @Sendable (HostFile.Failure?) -> Void) {
        let thread = try? WorkThread<RedoBatch> { batches in
            for batch in batches {
                do throws(HostFile.Failure) {
                    try file.write(batch.bytes, at: batch.offset)
                    ended(nil)
                } catch {
                    ended(error)
                }
            }
        }
        guard let thread else { return nil }
        self.thread = thread
    }

    deinit { thread.stop() }

    func write(_ batch: RedoBatch) { thread.send(batch) }
}
