package import Cluster

/// What nodes say to each other about jobs, in frames of the type `jobs`:
///
///     message  kind 1 | number 8 | partition 2 | body
///
/// The number is the asking node's own. This layer does not look into the body.
package struct JobMessage: Hashable, Sendable {
    package enum Kind: UInt8, Sendable {
        /// A change: a `JobEntry`.
        case command = 1
        /// A question: a `JobQuery`.
        case query = 2
        /// A lease that may wait at the leader: a `LeaseCall`.
        case lease = 3
        /// Nobody waits for that lease any more.
        case withdrawal = 4
        /// On how many disks new jobs are (1 byte), and a `JobAnswer`.
        case answer = 5
        /// The node does not lead that partition, as far as it knows. The request may be sent again.
        case notLeader = 6
        /// A `JobReport`.
        case report = 7
        /// `CopyMessage`s of any partitions.
        case copies = 8
    }

    /// Of an entry of the log, which has to fit into a message together with all headers.
    package static let entryBytesMax = Frame.messageMax - 1_024

    package let kind: Kind
    package let number: UInt64
    package let partition: JobPartitionID
    package let body: [UInt8]

    package init(_ kind: Kind, number: UInt64, _ partition: JobPartitionID, _ body: [UInt8] = []) {
        (self.kind, self.number, self.partition, self.body) = (kind, number, partition, body)
    }

    /// One that belongs to no request.
    package init(_ kind: Kind, _ body: [UInt8]) { self.init(kind, number: 0, JobPartitionID(rawValue: 0), body) }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 11 + body.count)
        writer.append(kind.rawValue)
        writer.append(number)
        writer.append(partition.rawValue)
        writer.append(raw: body)
        return writer.bytes
    }

    package init(reading bytes: Span<UInt8>) throws(WireFault) {
        var reader = WireReader(bytes)
        kind = try reader.word()
        number = try reader.number()
        partition = try reader.jobPartition()
        body = try reader.raw(reader.remaining)
    }
}

extension WireReader {
    package mutating func jobPartition() throws(WireFault) -> JobPartitionID {
        let partition: UInt16 = try number()
        guard partition < JobPartitionID.countMax else { throw .invalid }
        return JobPartitionID(rawValue: partition)
    }
}
