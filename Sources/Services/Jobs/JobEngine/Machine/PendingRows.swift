/// The rows of a bundle of enqueues that are not inserted yet. Eight rows share a statement, which then opens and
/// descends each of SQLite's trees once. None is left when the bundle has been applied.
struct PendingRows {
    struct Job {
        let row: JobRow
        let payload: [UInt8]
    }

    struct Key {
        let key: IdempotencyKey
        /// The job type within which the key counts, if any.
        let type: String?
        let answer: [UInt8]
        let queue: QueueID
    }

    static let perStatement = 8
    /// A statement keeps copies of its last values, so larger payloads are inserted singly.
    static let payloadBytesMax = 16 << 10

    var jobs: [Job] = []
    var keys: [Key] = []

    /// Whether the request's rows may wait. Rules, plans and unique keys make the machine read earlier jobs.
    /// A sequence does so only at the end of the entry.
    static func accepts(_ request: EnqueueRequest) -> Bool {
        !request.$rules
            && request.jobs.allSatisfy { !$0.$plan && $0.unique == nil && $0.payload.count <= payloadBytesMax }
    }

    /// The `VALUES` clause of a shared statement.
    static func placeholders(columns: Int) -> String {
        let row = repeatElement("?", count: columns).joined(separator: ", ")
        return "VALUES " + repeatElement("(\(row))", count: perStatement).joined(separator: ", ")
    }
}
