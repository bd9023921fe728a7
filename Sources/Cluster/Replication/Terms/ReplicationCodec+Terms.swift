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
    static func write(_ voteResponse: VoteResponse, to writer: inout WireWriter) {
        writer.append(voteResponse.termNumber)
        writer.append(voteResponse.isVote)
        write(voteResponse.memory, to: &writer)
        writer.append(voteResponse.isLive)
        writer.append(voteResponse.isVacant)
        writer.append(voteResponse.floor)
        writer.append(voteResponse.newestTime)
        write(nodes: voteResponse.leaseHolders, to: &writer)
        writer.append(voteResponse.leasesEndIn)
    }

    static func voteResponse(_ reader: inout WireReader) throws(WireError) -> VoteResponse {
        let termNumber = try termNumber(&reader)
        let isVote = try reader.flag()
        var voteResponse = VoteResponse(termNumber: termNumber, memory: try memory(&reader))
        voteResponse.isVote = isVote
        voteResponse.isLive = try reader.flag()
        voteResponse.isVacant = try reader.flag()
        voteResponse.floor = try reader.number()
        voteResponse.newestTime = try reader.number()
        voteResponse.leaseHolders = try nodes(&reader)
        voteResponse.leasesEndIn = try reader.number()
        return voteResponse
    }

    package static func write(_ memory: TermMemory, to writer: inout WireWriter) {
        writer.append(memory.past.rawValue)
        writer.append(memory.promised)
        writer.append(memory.holdsAll)
        writer.append(memory.termConfiguration != nil)
        if let termConfiguration = memory.termConfiguration { write(termConfiguration, to: &writer) }
    }

    package static func memory(_ reader: inout WireReader) throws(WireError) -> TermMemory {
        var memory = TermMemory(past: try reader.word())
        memory.promised = try termNumber(&reader)
        memory.holdsAll = try reader.flag()
        if try reader.flag() { memory.termConfiguration = try termConfiguration(&reader) }
        return memory
    }

    static func write(_ termConfiguration: TermConfiguration, to writer: inout WireWriter) {
        writer.append(termConfiguration.termNumber)
        writer.append(termConfiguration.edit)
        write(nodes: termConfiguration.complete, to: &writer)
        write(nodes: termConfiguration.voters, to: &writer)
        writer.append(termConfiguration.allowsCopyReads)
        writer.append(termConfiguration.hiddenThrough != nil)
        guard let hiddenThrough = termConfiguration.hiddenThrough else { return }
        writer.append(hiddenThrough.time)
        writer.append(hiddenThrough.node)
    }

    static func termConfiguration(_ reader: inout WireReader) throws(WireError) -> TermConfiguration {
        var termConfiguration = TermConfiguration(
            termNumber: try termNumber(&reader), edit: try reader.number(), complete: try nodes(&reader),
            voters: try nodes(&reader), allowsCopyReads: try reader.flag())
        if try reader.flag() {
            termConfiguration.hiddenThrough = Version(time: try reader.number(), node: try reader.number())
        }
        return termConfiguration
    }

    /// Refuses an epoch that leaves no room for successors.
    static func termNumber(_ reader: inout WireReader) throws(WireError) -> UInt64 {
        let termNumber = try reader.number(UInt64.self)
        guard termNumber <= UInt64.max / 2 else { throw .invalid }
        return termNumber
    }

    private static func write(nodes: [NodeID], to writer: inout WireWriter) {
        writer.append(UInt16(nodes.count))
        for id in nodes { writer.append(id) }
    }

    private static func nodes(_ reader: inout WireReader) throws(WireError) -> [NodeID] {
        var nodes: [NodeID] = []
        for _ in 0..<Int(try reader.number(UInt16.self)) { nodes.append(try reader.nodeID()) }
        return nodes
    }
}
