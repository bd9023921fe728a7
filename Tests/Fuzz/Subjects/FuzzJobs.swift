import Cluster
import Raft
import Reactor

@testable import JobEngine

/// Entries of the job log, and the other messages about jobs. Every decoder gets every input.
struct FuzzJobs: FuzzSubject {
    static let name = "jobs"

    /// Tests/Corpus/jobs has the entries, queries and answers.
    var seeds: [[UInt8]] {
        let manifest = JobManifest(
            id: 1, revision: 1, partitions: [.init(logID: 2, founder: FuzzRaft.members.voters[0])])
        var copy = JobReport.Copy(logID: 1, .open)
        (copy.members, copy.behind, copy.trouble) = (FuzzRaft.members, [0, 1, 2], "disk full")
        var report = JobReport()
        report.copies[JobPartitionID(rawValue: 1)] = copy
        (report.notes.unheard, report.notes.notices) = (FuzzRaft.members.all.map(\.id), ["restoring"])
        let lease = LeaseCall.Part(JobPartitionID(rawValue: 1), LeaseRequest(queues: ["mail"]))
        return [
            JobTick(time: WallTime(milliseconds: 1), leasesMayEnd: true, retention: JobRetention(), retentionCursor: 2)
                .bytes,
            JobRewind(time: WallTime(milliseconds: 2), relativeSince: WallTime(milliseconds: 1)).bytes, report.bytes,
            LeaseCall(id: WriteID(high: 1, low: 2), waits: true, parts: [lease]).bytes,
            JobManifestQuestion.agree(manifest, roster: RosterVersion(generation: 1, hash: 2)).bytes,
            JobManifestAnswer.begun(manifest).bytes,
        ]
    }

    func run(_ input: [UInt8]) -> Bool {
        func reads<Value: Equatable>(_ read: ([UInt8]) throws -> Value, _ write: (Value) -> [UInt8]) -> Bool {
            roundTrip(input, isCanonical: false, read: read, write: write) != nil
        }
        return [
            reads({ try JobEntry(reading: $0.span) }, \.bytes),
            reads({ try JobTick(reading: $0.span) }, \.bytes),
            reads({ try JobRewind(reading: $0.span) }, \.bytes),
            reads({ try JobQuery(reading: $0.span) }, \.bytes),
            reads({ try JobAnswer(reading: $0.span) }, \.bytes),
            reads({ try LeaseCall(reading: $0.span) }, \.bytes),
            reads({ try JobManifestQuestion(reading: $0.span) }, \.bytes),
            reads({ try JobManifestAnswer(reading: $0.span) }, \.bytes),
            reads(report, \.bytes),
        ].contains(true)
    }

    /// Repairing invalid UTF-8 can triple a trouble's length, and the writer cuts long ones. So only its start counts.
    private func report(_ bytes: [UInt8]) throws -> JobReport {
        var report = try JobReport(reading: bytes.span)
        for (id, copy) in report.copies {
            report.copies[id]?.trouble = copy.trouble.map { String($0.unicodeScalars.prefix(256)) }
        }
        return report
    }
}
