/// Limits how plain reads and writes, such as GET and SET, mix in a `DurableBatch`. A pure core.
///
/// Plain commands share a sync by themselves. In a batch, each long GET between two writes would cost another, because
/// a cached reply has little room for reads. So only an unbroken run of reads, or of writes, may be long.
struct BatchMix {
    /// The plain reads and writes since the last command that needed the batch.
    private var reads = 0
    private var writes = 0
    /// The hashes of the keys that plain commands read.
    private var keysRead: Set<UInt64> = []

    private static let mixedMax = 16

    func admitsPlain(isRead: Bool) -> Bool { (isRead ? writes : reads) == 0 || reads + writes < Self.mixedMax }

    mutating func notePlain(isRead: Bool, key: @autoclosure () -> UInt64) {
        if isRead {
            reads += 1
            keysRead.insert(key())
        } else if !keysRead.isEmpty, keysRead.contains(key()) {
            // Outside the batch, this write would wait for that read.
            resetCounts()
        } else {
            writes += 1
        }
    }

    mutating func resetCounts() {
        reads = 0
        writes = 0
    }
}
