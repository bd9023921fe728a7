import Cluster
package import Reactor

/// The parts of a QStash message that its callback reports. The callback keeps a copy, because its handler may delete
/// the message and then fail.
///
/// The copy follows the callback's payload behind a zero byte, which no JSON has. So it shares that checksum and counts
/// towards the job's size. It has the message's secret headers, so only a push gets it.
package struct CallbackSource: Hashable, Sendable {
    package let message: PushMessage
    package let payload: [UInt8]
    package let attemptsMax: UInt32
    package let notBefore: WallTime
    package let tags: [String]

    /// Nil if the job is no QStash message.
    package init?(_ job: JobDetails) {
        guard let message = job.plan?.message else { return nil }
        self.message = message
        payload = job.payload
        attemptsMax = job.summary.attemptsMax
        notBefore = job.summary.notBefore
        tags = job.summary.tags
    }

    /// The bytes that are added to the callback's payload.
    var suffix: [UInt8] {
        var writer = WireWriter(capacity: 256 + payload.count)
        writer.append(UInt8(0))
        message.write(to: &writer)
        writer.append(data: payload)
        writer.append(attemptsMax)
        writer.append(notBefore)
        writer.append(list: tags) { $0.append(text: $1) }
        return writer.bytes
    }

    init(suffix: [UInt8]) throws(WireError) {
        var reader = WireReader(suffix.span)
        _ = try reader.number(UInt8.self)
        message = try PushMessage(reading: &reader)
        payload = try reader.data()
        attemptsMax = try reader.number()
        notBefore = try reader.time()
        tags = try reader.tags()
        try reader.finish()
    }
}

extension JobRow {
    /// The stored payload without its `CallbackSource`.
    func json(of stored: [UInt8]) -> [UInt8] { extras.contains(.source) ? Array(stored.prefix { $0 != 0 }) : stored }
}

extension JobSummary {
    /// QStash's name for the earliest time of a message's next delivery.
    package var notBefore: WallTime { state == .scheduled || state == .retrying ? stateAt : enqueuedAt }
}
