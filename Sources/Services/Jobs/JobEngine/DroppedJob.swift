/// Work that Tribe has given up without being asked to. The partition's leader reports it.
package struct DroppedJob: Hashable, Sendable {
    package enum Cause: Hashable, Sendable {
        case expired(isOfSchedule: Bool)
        /// Retention has removed a dead job.
        case deletedDead
    }

    package let id: JobID
    package let queue: String
    package let type: String
    package let cause: Cause
}
