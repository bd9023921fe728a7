import CacheAPI
import Cluster
import Reactor
import Replication

/// Lets a coordinator carry Redis commands between nodes.
struct ForwardedCommands: CommandForwarding {
    func work(_ kind: ForwardedWork.Kind, _ reader: inout WireReader) throws(WireFault) -> any CoordinatedWork {
        if kind == .versions { try WatchWork(&reader) } else { try CommandWork(&reader) }
    }

    func received(_ reads: ForwardedReads, from peer: NodeID, on coordinator: Coordinator) {
        coordinator.received(reads, from: peer)
    }

    func received(_ answers: ForwardedReadAnswers, from peer: NodeID, on coordinator: Coordinator) {
        coordinator.received(answers, from: peer)
    }

    func askAnotherWay(_ reads: [ReadBundles.Returned], on coordinator: Coordinator) {
        coordinator.askAnotherWay(reads)
    }

    func answer(
        _ ending: Forwarder.Ending, to peer: NodeID, _ number: ForwardNumber, index: Int, _ version: RESPVersion,
        on coordinator: Coordinator
    ) {
        coordinator.answer(ending, to: peer, number, index: index, version)
    }
}
