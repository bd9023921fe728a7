import JobEngine
import TestSupport

/// The part of `JobWatch` about sequences. A payload is the job's place, and then bytes that name its sequence.
struct SequenceWatch {
    private static let type = "sequenced"

    /// By sequence, the place of the job that was leased last.
    private var places: [[UInt8]: UInt8] = [:]

    /// Workers save a step and wait in the first job, so that one runs several times.
    static func opening(_ serial: UInt64) -> JobCommand {
        let jobs = (0..<3 as Range<UInt8>).map { place in
            var job = NewJob(type: type, payload: [place, 2, 2, 2] + serial.littleEndianBytes)
            job.sequence = JobSequence(key: "\(serial)")
            return job
        }
        return .enqueue(EnqueueRequest(queue: "q", jobs: jobs))
    }

    /// Returns false unless the job is the one that has run last, or the next.
    mutating func noteLease(of job: LeasedJob) -> Bool {
        guard job.type == Self.type else { return true }
        let place = job.payload[0]
        guard let last = places.updateValue(place, forKey: Array(job.payload.dropFirst())) else { return place == 0 }
        return place == last || place == last + 1
    }
}
