package import Cluster
package import Reactor
package import Replication

/// The part of a coordinator's traffic that consists of Redis commands, which the cache cannot read. Every call is on
/// the coordinator's loop.
package protocol CommandForwarding {
    /// Decodes work of the kinds `commands` and `versions`.
    func work(_ kind: ForwardedWork.Kind, _ reader: inout WireReader) throws(WireFault) -> any CoordinatedWork
    func received(_ reads: ForwardedReads, from peer: NodeID, on coordinator: Coordinator)
    func received(_ answers: ForwardedReadAnswers, from peer: NodeID, on coordinator: Coordinator)
    /// Submits bundled reads that came back unanswered as ordinary requests.
    func askAnotherWay(_ reads: [ReadBundles.Returned], on coordinator: Coordinator)
    /// Answers a bundled read that had to wait.
    func answer(
        _ ending: Forwarder.Ending, to peer: NodeID, _ number: ForwardNumber, index: Int, _ version: RESPVersion,
        on coordinator: Coordinator)
}
