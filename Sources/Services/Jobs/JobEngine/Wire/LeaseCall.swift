package import Cluster

/// A lease on its way to a node that leads some of its queues' partitions:
///
///     call  id 16 | waits 1 | waited 4 | index 2 | nodes 2 | count 4 | (partition 2 | lease) …
package struct LeaseCall: Hashable, Sendable {
    /// The request id. A retry keeps the same id, so that nothing is leased twice.
    package var id: WriteID
    /// Whether it waits until there are jobs.
    package var waits: Bool
    /// Milliseconds that the worker has waited.
    package var waited: UInt32
    /// The number of nodes that the call is sent to. `nodeIndex` is the receiver's index among them.
    package var nodes: UInt16
    package var nodeIndex: UInt16
    /// The partitions to try, in order.
    package var parts: [Part]
    /// Whether the leader answers `JobAnswer.hasReadyJobs` instead of granting jobs. The message's kind carries it.
    package var onlyWatches = false

    package struct Part: Hashable, Sendable {
        package var partition: JobPartitionID
        package var request: LeaseRequest

        package init(_ partition: JobPartitionID, _ request: LeaseRequest) {
            self.partition = partition
            self.request = request
        }
    }

    package init(
        id: WriteID, waits: Bool, waited: UInt32 = 0, nodes: UInt16 = 1, nodeIndex: UInt16 = 0, parts: [Part]
    ) {
        self.id = id
        self.waits = waits
        self.waited = waited
        self.nodes = nodes
        self.nodeIndex = nodeIndex
        self.parts = parts
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 256)
        writer.append(id.high)
        writer.append(id.low)
        writer.append(waits)
        writer.append(waited)
        writer.append(nodeIndex)
        writer.append(nodes)
        writer.append(list: parts) { writer, part in
            writer.append(part.partition.rawValue)
            part.request.write(to: &writer)
        }
        return writer.bytes
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        id = WriteID(high: try reader.number(), low: try reader.number())
        waits = try reader.flag()
        waited = try reader.number()
        nodeIndex = try reader.number()
        nodes = try reader.number()
        parts = try reader.list(max: JobLimits.queuesPerLeaseMax) { reader throws(WireError) in
            try Part(reading: &reader)
        }
        guard nodes > 0, nodeIndex < nodes, !parts.isEmpty else { throw .invalid }
        try reader.finish()
    }
}

extension JobAnswer {
    /// The answer to a `LeaseCall` that only watches.
    package static let hasReadyJobs = JobAnswer.changed(count: 0, hasMore: true)
}

extension LeaseCall.Part {
    fileprivate init(reading reader: inout WireReader) throws(WireError) {
        partition = try reader.jobPartition()
        request = try LeaseRequest(reading: &reader)
    }
}
