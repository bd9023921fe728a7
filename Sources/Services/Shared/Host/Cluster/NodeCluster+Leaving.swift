package import Cluster
import Logging
import Reactor

/// Partitions on their way to and from this node.
extension NodeCluster {
    /// Begins to tell how it stands with the partitions. Once every loop has its replicas.
    package func watch(_ replication: any ReplicatedPartitions) {
        self.replication = replication
        watch = PartitionWatch(node, replication) { [unowned self] in take($0) }
    }

    private func take(_ news: PartitionWatch.News) {
        if let lacking = news.unfilled {
            logger.warning(
                "ready with incomplete data: the transfer has stalled",
                metadata: ["partitions": "\(lacking)"])
        }
        publish(news.summary, news.progress)
    }

    /// This node is about to go: others are to have its partitions. Calls `completion` when nobody needs it any more,
    /// or after `limit` milliseconds.
    package func handOver(within limit: UInt64, completion: @escaping () -> Void) {
        guard let watch, let replication else { return completion() }
        var timer: LoopTimer?
        let end = { [self] in
            guard let running = timer else { return }
            running.close()
            timer = nil
            if let needing = watch.summary.needing, needing > 0 {
                logger.warning(
                    "the drain took too long: copies take over the remaining partitions",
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

    /// To be taken out of the roster is to be drained for good.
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
        /// It stops.
        case stopping = 2
        /// Nobody else could take what it holds.
        case alone = 3
        /// See `NodeService.holdsOnlyCopies`.
        case onlyCopies = 4
    }

    /// Has a node own nothing, or takes it back. `completion` is called on this loop; nil: the node does not answer.
    package func drain(_ id: NodeID, _ isLeaving: Bool, completion: @escaping (DrainAnswer?) -> Void) {
        guard id != view.snapshot.own.id else { return completion(drain(isLeaving)) }
        ask(id, isLeaving ? .drain : .undrain) { answer in
            completion(answer?.first.flatMap(DrainAnswer.init(rawValue:)))
        }
    }

    /// This node itself.
    func drain(_ isLeaving: Bool) -> DrainAnswer {
        guard !node.isDraining, !isRemoved else { return .stopping }
        guard let replication, let watch else { return isLeaving ? .alone : .done }
        guard !isLeaving || watch.summary.isLeaving || replication.hasHeirs else { return .alone }
        guard !isLeaving || !node.services.enterEach({ $0.holdsOnlyCopies }).contains(true) else { return .onlyCopies }
        if watch.summary.isLeaving != isLeaving { logger.info(isLeaving ? "drained by request" : "taken back") }
        replication.setLeaving(isLeaving)
        watch.setLeaving(isLeaving)
        return .done
    }
}
