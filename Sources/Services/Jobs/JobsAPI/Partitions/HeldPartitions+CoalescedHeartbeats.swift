import Cluster
import JobEngine
import Raft
import Reactor

// Exchanges the `CoalescedHeartbeat`s of all partitions, in one message for each node.
extension HeldPartitions {
    func sendCoalescedHeartbeats() {
        var batches: [NodeID: WireWriter] = [:]
        for partition in all {
            guard let (heartbeat, members) = partition.assumeIsolated({ $0.store?.coalescedHeartbeat() }) else {
                continue
            }
            for member in members where peers.reaches(member) {
                batches[member.id, default: JobMessage(.coalescedHeartbeat).writer(capacity: 18 * all.count)]
                    .appendNumbers {
                        $0.append(partition.id.rawValue)
                        $0.append(heartbeat.logID)
                        $0.append(heartbeat.term.rawValue)
                    }
            }
        }
        if !batches.isEmpty { peers.send(batches.map { PeerMessage(.jobs, $0.value.bytes, to: $0.key) }) }
    }

    func receive(heartbeats body: Span<UInt8>, from member: RaftMember) {
        var reader = WireReader(body)
        while let id = try? reader.jobPartition(), let logID = try? reader.number(UInt64.self),
            let term = try? reader.term()
        {
            self[id]?.assumeIsolated { $0.store?.receive(CoalescedHeartbeat(logID: logID, term: term), from: member) }
        }
    }
}
