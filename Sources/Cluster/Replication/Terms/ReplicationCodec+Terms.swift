package import Cluster

/// The messages of terms. Each list of nodes is sorted.
///
///     voteRequest       term number 8
///     voteResponse      term number 8 | is granted 1 | memory | is from this run 1 | is vacant 1 | floor 8
///                       | newest time 8 | lease holders | leases end in 2
///     configuration     term number 8 | edit 4 | complete | voters | allows copy reads 1 | hides 1 | hidden through 10
///     configurationAck  term number 8 | edit 4
///     memory            past 1 | promised 8 | holds all 1 | has configuration 1 | configuration
///     nodes             count 2 | ids
extension ReplicationCodec {
    static func write(_ response: VoteResponse, to writer: inout WireWriter) {
        writer.append(response.termNumber)
        writer.append(response.isGranted)
        write(response.memory, to: &writer)
        writer.append(response.isFromThisRun)
        writer.append(response.isVacant)
        writer.append(response.floor)
        writer.append(response.newestTime)
        write(nodes: response.leaseHolders, to: &writer)
        writer.append(response.leasesEndIn)
    }

    static func voteResponse(_ reader: inout WireReader) throws(WireError) -> VoteResponse {
        let termNumber = try termNumber(&reader)
        let isGranted = try reader.flag()
        var response = VoteResponse(termNumber: termNumber, memory: try memory(&reader))
        response.isGranted = isGranted
        response.isFromThisRun = try reader.flag()
        response.isVacant = try reader.flag()
        response.floor = try reader.number()
        response.newestTime = try reader.number()
        response.leaseHolders = try nodes(&reader)
        response.leasesEndIn = try reader.number()
        return response
    }

    package static func write(_ memory: TermMemory, to writer: inout WireWriter) {
        writer.append(memory.past.rawValue)
        writer.append(memory.promised)
        writer.append(memory.holdsAll)
        writer.append(memory.termConfiguration != nil)
        if let configuration = memory.termConfiguration { write(configuration, to: &writer) }
    }

    package static func memory(_ reader: inout WireReader) throws(WireError) -> TermMemory {
        var memory = TermMemory(past: try reader.word())
        memory.promised = try termNumber(&reader)
        memory.holdsAll = try reader.flag()
        if try reader.flag() { memory.termConfiguration = try termConfiguration(&reader) }
        return memory
    }

    static func write(_ configuration: TermConfiguration, to writer: inout WireWriter) {
        writer.append(configuration.termNumber)
        writer.append(configuration.edit)
        write(nodes: configuration.complete, to: &writer)
        write(nodes: configuration.voters, to: &writer)
        writer.append(configuration.allowsCopyReads)
        writer.append(configuration.hiddenThrough != nil)
        guard let hiddenThrough = configuration.hiddenThrough else { return }
        writer.append(hiddenThrough.time)
        writer.append(hiddenThrough.node)
    }

    static func termConfiguration(_ reader: inout WireReader) throws(WireError) -> TermConfiguration {
        var configuration = TermConfiguration(
            termNumber: try termNumber(&reader), edit: try reader.number(), complete: try nodes(&reader),
            voters: try nodes(&reader), allowsCopyReads: try reader.flag())
        if try reader.flag() {
            configuration.hiddenThrough = Version(time: try reader.number(), node: try reader.number())
        }
        return configuration
    }

    /// Refuses a number that leaves no room for later terms.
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
