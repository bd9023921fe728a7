package import Cluster
import DequeModule
import Reactor

extension PartitionReplica {
    /// Call this between two steps.
    package func checkInvariants() throws(BrokenInvariant) {
        try invariant((record?.primaryEpoch ?? .none) <= known.highest, "no known primary epoch is above the highest")
        try invariant(!isMistrusted || trust.informedAt == .never, "a node that mistrusts its state is not informed")
        try invariant(!trees.isReplaying, "a backlog is applied within one step")
        try writes.checkInvariants()
        try checkTerm()

        guard let primaryState else {
            return try invariant(writes.isQuiet && writes.followers.isEmpty, "only a primary has a stream of writes")
        }
        try invariant(record?.primary == own, "the record names the primary")
        try invariant(primaryState.since <= (record?.primaryEpoch ?? .none), "a primary epoch never falls")
        try invariant(source == nil, "a primary follows no other node")
        try invariant(writes.follower(own.node) == nil, "a primary is not its own follower")
        try invariant(
            primaryState.sessions.isSorted { $0.peer < $1.peer }, "each peer has at most one session, in order")
        try invariant(
            primaryState.sessions.allSatisfy { $0.number <= lastNumber }, "sessions have numbers already given")
    }

    private func checkTerm() throws(BrokenInvariant) {
        let memory = savedState.memory
        try invariant(memory.termConfiguration?.termNumber ?? 0 <= memory.promised, "a configuration follows a vote")
        guard followsTermRules else { return }
        try invariant(
            leaseGiver == nil || memory.termConfiguration?.hiddenThrough == nil,
            "no copy reads while entries are hidden")

        // The rest holds once the primary has reconciled. Until then it answers nothing.
        guard let term = primaryState?.term, !isMistrusted, !reconcileSchedule.isRequested else { return }
        let configuration = term.configuration
        try invariant(configuration.termNumber <= memory.promised, "a primary has voted for its own term")
        try invariant(cacheGrant.hiddenThrough == configuration.hiddenThrough, "the table hides the unproven entries")
        let isCommitted =
            term.committedEdit == configuration.edit && configuration.complete == record?.complete.map(\.node)
        try invariant(isCommitted || !isConfigurationCommitted, "writes wait until their configuration is committed")
    }
}

extension WriteStream {
    fileprivate func checkInvariants() throws(BrokenInvariant) {
        try invariant(released <= sequence, "only writes of the stream are answered")
        try invariant(UInt64(log.count) <= sequence, "the log is a part of the stream")
        try invariant(followers.isSorted { $0.copy.node < $1.copy.node }, "each node follows at most once, in order")
        for follower in followers {
            try invariant(follower.start <= follower.acknowledged, "acknowledgements begin at a stream's start")
            try invariant(follower.acknowledged <= follower.sent, "a follower acknowledges only records that were sent")
            try invariant(follower.sent <= sequence, "only records of the stream are sent")
            try invariant((follower.base ?? follower.start) == follower.start, "a follower lacks only earlier records")
        }

        try invariant(pending.isSorted { $0.sequence <= $1.sequence }, "pending writes are in the stream's order")
        var counts = (copies: 0, second: 0)
        for write in pending {
            try invariant(write.first <= write.sequence && write.sequence <= sequence, "a write is in the stream")
            switch write.demand {
            case .usual: break
            case .copies: counts.copies += 1
            case .second: counts.second += 1
            }
        }
        try invariant(counts == (demandCount, secondCount), "the counts of demands match the pending writes")
    }
}
