import Cluster
import Host
import JobEngine
import Reactor
import Web

extension Problem {
    /// Returns nil if the request succeeded.
    init?(_ reply: JobReply) {
        switch reply {
        case .answer(.refused(let refusal)): self.init(refusal)
        case .answer: return nil
        case .unavailable(let outage, let mayStand):
            if let cause = outage.awaitsPeer
                ? JobNotices.awaiting(outage.unreachable) : outage.suspicion.map(JobNotices.staleDiskSuspected)
            {
                self.init(.noQuorum, "This queue waits: \(cause).\(Self.mayStandText(mayStand))")
                return
            }
            let advice =
                outage.isLasting
                ? "If they are gone for good: tribe jobs recover \(outage.nodes.map(\.text).joined(separator: " "))"
                    + " --accept-loss"
                    + (outage.broken.isEmpty ? "" : ". For a damaged file try tribe jobs salvage first.")
                : "The queue resumes when they are back; see tribe status."
            self.init(
                outage.unreachable.isEmpty ? .storageFailed : .noQuorum,
                "Too few replicas of this queue are available: \(outage.text).\(Self.mayStandText(mayStand)) "
                    + outage.rosterAdvice + advice
            )
        case .outranked(let nodes):
            self.init(.noQuorum, "This node takes no jobs: \(JobNotices.outranked(by: nodes)).")
        case .late(let mayStand):
            self.init(.deadline, "The nodes that keep these jobs did not answer in time.\(Self.mayStandText(mayStand))")
        case .full:
            self.init(.overloaded, "Too many requests are waiting for nodes that do not answer.")
        case .notBegun(let missing):
            let names =
                missing.isEmpty
                ? " If they have, see tribe status."
                : " Not seen yet: \(missing.phrase). To begin without: \(JobNotices.beginning(without: missing))"
            self.init(.noQuorum, "Jobs begin once all nodes of the cluster have been up together.\(names)")
        case .oldData: self = .oldData
        case .draining:
            self.init(.draining, "The node is stopping.")
        }
    }

    private static func mayStandText(_ mayStand: Bool) -> String {
        mayStand ? " The change may still have been made." : ""
    }

    init(_ refusal: JobRefusal) {
        switch refusal {
        case .notFound: self.init(.notFound, "There is no such job or queue.")
        case .keyReused:
            self.init(.idempotencyKeyReused, "This Idempotency-Key was already used with a different body.")
        case .conflict: self.init(.conflict, "The job's current state does not allow this.")
        case .storageFull: self.init(.storageFull, "The disk has no room for more jobs (jobs.diskReserve).")
        case .storageFailed:
            // A stalled disk may still finish the write.
            let detail = "These jobs cannot be read or written; the log of their node says why."
            self.init(.storageFailed, detail + " A change may still take effect.")
        case .tooManyQueues: self.init(.conflict, "The maximum number of queues has been reached.")
        case .tooManySchedules: self.init(.conflict, "The maximum number of schedules has been reached: delete some.")
        case .tooManyOverrides:
            self.init(.conflict, "A queue has at most \(JobLimits.overridesMax) keys with overrides: reset some.")
        case .upgradePending, .upgradeUnfinished:
            self.init(.upgradePending, "The queue's partition has not upgraded its tables for this feature yet.")
        case .tooManySteps:
            let size = ByteSize.render(JobLimits.stepBytesMax)
            let bounds = "A job has at most \(JobLimits.stepsMax) steps, with \(size) of names and results"
            let older = ByteSize.render(JobLimits.olderStepBytesMax)
            self.init(.conflict, "\(bounds), or \(older) until an upgrade is finished.")
        case .damagedSteps: self.init(.conflict, "A step of this job was damaged on the disk, so the job cannot go on.")
        case .nameOfWait:
            let detail = "A wait for several events needs a name of its own: notify one of the events instead."
            self.init(.conflict, detail + " A wait for children needs one too, and only they can end it.")
        case .orderedParent:
            self.init(.conflict, "A job in an ordered queue cannot have children, because it would block them.")
        case .otherQueue: self.init(.conflict, "Children join the queue of their parent: leave out their queue.")
        case .superseded: self.init(.jobSpared, "A newer job has replaced it, or another one holds its unique key.")
        case .awaitsFinish:
            self.init(.upgradePending, "This feature works after `tribe upgrade finish`.")
        case .behindInSequence: self.init(.conflict, "The job waits behind an earlier one of its sequence.")
        case .overtaken: self.init(.jobSpared, "Its sequence has gone on, so later jobs may have run.")
        case .sequenceInOrderedQueue:
            self.init(member: "/sequence", "an ordered queue keeps all its jobs in order: leave it out")
        case .noSuchStep:
            self.init(
                member: "/from", "the job has no such step, or it is a wait that its notification has ended")
        case .rerunsSpawn:
            self.init(member: "/from", "the job would add its children again: name a step after its spawn")
        case .runsOrHasCompleted:
            self.init(.conflict, "A running job cannot be edited, nor a completed one until `tribe upgrade finish`.")
        case .editedMeanwhile:
            self.init(.conflict, "The job's count of edits differs from `if`: read the job again.")
        case .editsMessage: self.init(member: "", "a QStash message cannot be edited: publish a new one")
        case .editsSpawn: self.init(member: "/step", "that step has added the job's children, and cannot be edited")
        case .editsWait: self.init(member: "/step", "a wait or a notification cannot be edited")
        case .noSuchResult: self.init(.notFound, "The job has saved no step of that name.")
        case .damagedPayload: self.init(.conflict, "This job was damaged on the disk: enqueue a new one.")
        case .busy: self.init(.overloaded, "Too many requests are waiting for the disk.")
        case .restoring:
            self.init(.overloaded, "A backup is being restored, or awaited (jobs.awaitRestore). Try again afterwards.")
        }
    }

    init(_ leftovers: QueueLeftovers) {
        var parts: [String] = []
        let jobs = zip(leftovers.jobs, JobState.allCases).filter { $0.0 > 0 }.map { "\($0) \($1.word)" }
        if !jobs.isEmpty {
            parts.append("jobs (\(jobs.joined(separator: ", "))), which a purge of these states removes")
        }
        if leftovers.schedules > 0 {
            parts.append("\(leftovers.schedules) schedule\(leftovers.schedules == 1 ? "" : "s")")
        }
        if let end = leftovers.keysUntil {
            let time = Timestamp(end).rfc3339
            parts.append("idempotency or unique keys, until \(String(copying: time.span))")
        }
        self.init(.conflict, "The queue still has \(parts.joined(separator: ", and ")).")
    }

    /// Returns nil if the settlement was accepted.
    init?(_ settled: Settled) {
        switch settled {
        case .done: return nil
        case .leaseLost: self.init(.leaseLost, "The job has been leased again, or was already settled.")
        case .cancelled: self.init(.jobCancelled, "The job was cancelled.")
        case .notFound: self.init(.notFound, "There is no such job.")
        }
    }
}

extension JobOutage {
    fileprivate var rosterAdvice: String {
        guard !unlisted.isEmpty else { return "" }
        return "Put \(unlisted.phrase) back into cluster.json with a higher generation: only listed nodes can start. "
    }

    fileprivate var text: String {
        let reasons = [
            (unreachable, "cannot be reached"),
            (broken, "cannot use the job file (tribe status says why)"),
        ]
        return reasons.filter { !$0.0.isEmpty }.map { "\($0.phrase) \($1)" }.joined(separator: ", and ")
    }
}
