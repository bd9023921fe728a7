package import Cluster
import Logging
package import Reactor
import Replication

/// Moving partitions to and from this node.
extension NodeCluster {
    /// Starts reporting the state of the partitions. Call it once every loop has its replicas.
    package func watch(_ replication: any ReplicatedPartitions) {
        self.replication = replication
        watch = PartitionWatch(node, replication) { [unowned self] in handlePartitionNews($0) }
    }

    private func handlePartitionNews(_ news: PartitionWatch.News) {
        if let lacking = news.unfilled {
            logger.warning(
                "ready with incomplete data: the transfer has stalled",
                metadata: ["partitions": "\(lacking)"])
        }
        publish(news.summary, news.progress)
    }

    /// Hands this node's partitions to others before it stops. Calls `completion` when no partition needs the node any
    /// more, or after `limit`.
    package func handOver(within limit: Interval, completion: @escaping () -> Void) {
        guard let watch, let replication else { return completion() }
        var timer: LoopTimer?
        let end = { [self] in
            guard let running = timer else { return }
            running.close()
            timer = nil
            if let needing = watch.summary.needing, needing > 0 {
                logger.warning(
                    "the drain took too long: replicas take over the remaining partitions",
                    metadata: ["partitions": "\(needing)"])
            }
            completion()
        }

        timer = LoopTimer(loop: loop, action: end)
        timer?.start(after: limit)
        replication.beginStopping()
        watch.setLeaving(true)
        watch.whenNeedless(end)
    }

    /// Waits until the other nodes have the answers to their writes, for `ReplicationSettings.storeTimeMax` or `limit`
    /// at most. A goodbye would overtake long answers, which no other node can repeat (durable rule: long responses).
    package func flushAnswers(within limit: Interval) async {
        guard let replication else { return }
        let end = loop.monotonicNow + min(limit, ReplicationSettings().storeTimeMax)
        while loop.monotonicNow < end, await replication.owesAnswers() { await loop.sleep(for: .milliseconds(10)) }

        let peers = ForwardPeers(view.snapshot).linked.filter { !$0.isSuspect }.map(\.id)
        _ = await loop.gather(peers) { [self] peer in
            await awaitCallback { done in
                guard let shell else { return done([UInt8]?.none) }
                let time = end.since(loop.monotonicNow)
                shell.ask(peer, PeerQuestion.arrival.payload, over: .bulk, time: time, completion: done)
            }
        }
    }

    /// Drains this node and departs if the roster no longer lists it.
    func departIfRemoved(by roster: Roster) {
        let isRemoved = roster.index(of: view.snapshot.own.id) == nil
        guard isRemoved != self.isRemoved, !node.isDraining, let replication, let watch else { return }
        self.isRemoved = isRemoved
        replication.setLeaving(isRemoved)
        watch.setLeaving(isRemoved)
        watch.setDeparted(false)
        guard isRemoved else { return }
        watch.whenNeedless { [self] in
            guard self.isRemoved else { return }
            logger.info("removed from the roster: all data has been handed over")
            watch.setDeparted(true)
            depart()
        }
    }

    // MARK: Drained by an operator

    package enum DrainAnswer: UInt8 {
        case done = 1
        /// The node is stopping, or was removed from the roster.
        case stopping = 2
        /// No other node could take over its partitions.
        case alone = 3
        /// See `NodeService.holdsOnlyCopies`.
        case onlyCopies = 4
    }

    /// Drains a node, or undoes its drain. `completion` is called on this loop, with nil if the node does not answer.
    package func drain(_ id: NodeID, _ isLeaving: Bool, completion: @escaping (DrainAnswer?) -> Void) {
        guard id != view.snapshot.own.id else { return completion(drain(isLeaving)) }
        ask(id, isLeaving ? .drain : .undrain) { answer in
            completion(answer?.first.flatMap(DrainAnswer.init(rawValue:)))
        }
    }

    /// Drains this node, or undoes its drain.
    func drain(_ isLeaving: Bool) -> DrainAnswer {
        guard !node.isDraining, !isRemoved else { return .stopping }
        guard let replication, let watch else { return isLeaving ? .alone : .done }
        guard !isLeaving || watch.summary.isLeaving || replication.hasSuccessors else { return .alone }
        guard !isLeaving || !node.services.enterEach({ $0.holdsOnlyCopies }).contains(true) else { return .onlyCopies }
        if watch.summary.isLeaving != isLeaving { logger.info(isLeaving ? "drained by request" : "taken back") }
        replication.setLeaving(isLeaving)
        watch.setLeaving(isLeaving)
        return .done
    }
}
