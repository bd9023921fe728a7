package import Cluster

/// The messages of terms. Each list of nodes is sorted.
///
///     canvass      epoch 8
///     testimony    epoch 8 | is vote 1 | memory | is live 1 | is vacant 1 | floor 8 | newest time 8
///                  | lease holders | leases end in 2
///     attest       attestation
///     attested     epoch 8 | edit 4
///     memory       past 1 | promised 8 | holds all 1 | has attestation 1 | attestation
///     attestation  epoch 8 | edit 4 | complete | voters | allows copy reads 1 | has veil 1 | veil 10
///     nodes        count 2 | ids
extension ReplicationCodec {
    static func write(_ testimony: Testimony, to writer: inout WireWriter) {
        writer.append(testimony.epoch)
        writer.append(testimony.isVote)
        write(testimony.memory, to: &writer)
        writer.append(testimony.isLive)
        writer.append(testimony.isVacant)
        writer.append(testimony.floor)
        writer.append(testimony.newestTime)
        write(nodes: testimony.leaseHolders, to: &writer)
        writer.append(testimony.leasesEndIn)
    }

    static func testimony(_ reader: inout WireReader) throws(WireFault) -> Testimony {
        let epoch = try epoch(&reader)
        let isVote = try reader.flag()
        var testimony = Testimony(epoch: epoch, memory: try memory(&reader))
        testimony.isVote = isVote
        testimony.isLive = try reader.flag()
        testimony.isVacant = try reader.flag()
        testimony.floor = try reader.number()
        testimony.newestTime = try reader.number()
        testimony.leaseHolders = try nodes(&reader)
        testimony.leasesEndIn = try reader.number()
        return testimony
    }

    package static func write(_ memory: TermMemory, to writer: inout WireWriter) {
        writer.append(memory.past.rawValue)
        writer.append(memory.promised)
        writer.append(memory.holdsAll)
        writer.append(memory.attestation != nil)
        if let attestation = memory.attestation { write(attestation, to: &writer) }
    }

    package static func memory(_ reader: inout WireReader) throws(WireFault) -> TermMemory {
        var memory = TermMemory(past: try reader.word())
        memory.promised = try epoch(&reader)
        memory.holdsAll = try reader.flag()
        if try reader.flag() { memory.attestation = try attestation(&reader) }
        return memory
    }

    static func write(_ attestation: Attestation, to writer: inout WireWriter) {
        writer.append(attestation.epoch)
        writer.append(attestation.edit)
        write(nodes: attestation.complete, to: &writer)
        write(nodes: attestation.voters, to: &writer)
        writer.append(attestation.allowsCopyReads)
        writer.append(attestation.veil != nil)
        guard let veil = attestation.veil else { return }
        writer.append(veil.time)
        writer.append(veil.node)
    }

    static func attestation(_ reader: inout WireReader) throws(WireFault) -> Attestation {
        var attestation = Attestation(
            epoch: try epoch(&reader), edit: try reader.number(), complete: try nodes(&reader),
            voters: try nodes(&reader), allowsCopyReads: try reader.flag())
        if try reader.flag() { attestation.veil = Version(time: try reader.number(), node: try reader.number()) }
        return attestation
    }

    /// Refuses an epoch that leaves no room for successors.
    static func epoch(_ reader: inout WireReader) throws(WireFault) -> UInt64 {
        let epoch = try reader.number(UInt64.self)
        guard epoch <= UInt64.max / 2 else { throw .invalid }
        return epoch
    }

    private static func write(nodes: [NodeID], to writer: inout WireWriter) {
        writer.append(UInt16(nodes.count))
        for id in nodes { writer.append(id) }
    }

    private static func nodes(_ reader: inout WireReader) throws(WireFault) -> [NodeID] {
        var nodes: [NodeID] = []
        for _ in 0..<Int(try reader.number(UInt16.self)) { nodes.append(try reader.nodeID()) }
        return nodes
    }
}
