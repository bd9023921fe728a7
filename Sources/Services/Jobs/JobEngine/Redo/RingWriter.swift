import Reactor

/// The thread that writes a ring's batches. It ends when this object is released, after any batch under way.
final class RingWriter {
    private let thread: WorkThread<RedoBatch>

    /// `ended` is called on that thread, once for each batch. Nil: the system gives no thread.
    init?(_ file: SyncedFile, ended: @escaping @Sendable (_ isSynced: Bool) -> Void) {
        let thread = try? WorkThread<RedoBatch> { batches in
            for batch in batches { ended((try? file.write(batch.bytes, at: batch.offset)) != nil) }
        }
        guard let thread else { return nil }
        self.thread = thread
    }

    deinit { thread.stop() }

    func write(_ batch: RedoBatch) { thread.send(batch) }
}
