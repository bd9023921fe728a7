import Cluster
import Reactor

/// Why a job is scheduled or held. It follows from the job's rows, and is not stored.
package struct WaitCause: Hashable, Sendable {
    package enum Kind: UInt8, CaseIterable, Sendable {
        case delay = 0
        /// A step's wait, by its name.
        case step = 1
        case children = 2
        /// A worker has released the job, and given a reason.
        case release = 3
        case sequence = 4
        case limit = 5
    }

    package var kind: Kind
    /// Empty if there is none that a caller would know.
    package var name: String

    package init(_ kind: Kind, _ name: String = "") {
        self.kind = kind
        self.name = name
    }
}

extension WaitCause {
    func write(to writer: inout WireWriter) {
        writer.append(kind.rawValue)
        writer.append(text: name)
    }

    init(reading reader: inout WireReader) throws(WireError) { self.init(try reader.word(), try reader.text()) }
}

extension JobMachine {
    /// Nil before version 12, when the node that asks may be unable to read it.
    func waitCause(of job: JobRow) throws(DatabaseError) -> WaitCause? {
        guard machineVersion >= .gates else { return nil }
        if job.extras.contains(.behind) { return WaitCause(.sequence, job.head.sequence?.key ?? "") }
        if job.state == .held {
            let key = job.extras.contains(.limit) ? try automation.keys.key(of: job).name : ""
            return WaitCause(.limit, KeyLimit.isSerial(key) ? "" : key)
        }
        guard job.isParked else { return job.state == .scheduled ? WaitCause(.delay) : nil }

        if job.extras.contains(.steps), let wait = try steps.openWait(of: job.id, until: job.stateAt) {
            return wait.isJoin ? WaitCause(.children) : WaitCause(.step, wait.name)
        }
        return try notes.reason(of: job.id, job.token).map { WaitCause(.release, Self.shortened($0)) }
            ?? WaitCause(.delay)
    }
}
