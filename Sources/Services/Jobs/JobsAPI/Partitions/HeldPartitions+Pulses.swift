import Cluster
import JobEngine
import Raft
import Reactor

// Exchanges the `RaftPulse`s of all partitions, in one message for each node.
extension HeldPartitions {
    func sendPulses() {
        var parcels: [NodeID: WireWriter] = [:]
        for partition in all {
            guard let (pulse, members) = partition.assumeIsolated({ $0.store?.pulse() }) else { continue }
            for member in members where peers.reaches(member) {
                parcels[member.id, default: JobMessage(.pulse).writer(capacity: 18 * all.count)].appendNumbers {
                    $0.append(partition.id.rawValue)
                    $0.append(pulse.logID)
                    $0.append(pulse.term.rawValue)
                }
            }
        }
        if !parcels.isEmpty { peers.send(parcels.map { PeerMessage(.jobs, $0.value.bytes, to: $0.key) }) }
    }

    func receive(pulses body: Span<UInt8>, from member: RaftMember) {
        var reader = WireReader(body)
        while let id = try? reader.jobPartition(), let logID = try? reader.number(UInt64.self),
            let term = try? reader.term()
        {
            self[id]?.assumeIsolated { $0.store?.receive(RaftPulse(logID: logID, term: term), from: member) }
        }
    }
}
