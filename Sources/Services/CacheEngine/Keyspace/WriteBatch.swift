/// The commands of one script or transaction. Once one of them has changed a structure, the others may pass the limit
/// on kept entries. Otherwise a full queue could not be drained, since a worker's script takes a job and then stores
/// its lock.
final class WriteBatch {
    /// Scripts nest in transactions. Zero: no batch is running.
    private var depth = 0
    private(set) var hasChangedStructure = false

    func begin() { depth += 1 }

    func end() {
        depth -= 1
        if depth == 0 { hasChangedStructure = false }
    }

    func noteChange() { hasChangedStructure = depth > 0 }
}
