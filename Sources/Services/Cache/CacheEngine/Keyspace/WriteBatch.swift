/// The commands of one script or transaction. Once one of them has changed a structure or removed a key, the others may
/// pass the limit on kept entries. Otherwise DEL followed by HSET would lose the hash, and a full queue could not be
/// drained, since a worker's script takes a job and then stores its lock.
final class WriteBatch {
    /// Scripts nest in transactions. Zero: no batch is running.
    private var depth = 0
    private(set) var hasChanged = false
    /// Also true after a change of deadlines, which frees no memory. Low disk space never stops a batch halfway.
    private(set) var hasWritten = false

    func begin() { depth += 1 }

    func end() {
        depth -= 1
        if depth == 0 {
            hasChanged = false
            hasWritten = false
        }
    }

    func noteChange() {
        hasChanged = depth > 0
        hasWritten = depth > 0
    }

    func noteWrite() { hasWritten = depth > 0 }
}
