import CacheEngine
package import Cluster
package import Host
package import Reactor

/// Scans the entries of the whole cluster, partition by partition. Each partition is read at its primary.
///
/// A position is a partition and a key hash. Both mean the same on all nodes, so the walk can resume on any node, even
/// after a failover. An entry that exists from the first step to the last is returned exactly once.
package struct ClusterWalk: EntryWalk {
    package private(set) var stepCount = 0
    private let node: NodeContext
    private let isReserved: Bool
    private let database: DatabaseID
    private var plan: WalkPlan
    /// The fraction of the entries examined in the last step that passed the filter.
    private var yield = 1.0

    /// The number of entries that a step examines, unless the caller asks for fewer.
    private static let stepEntries = 4_096

    /// - Parameters:
    ///   - isOrdered: whether the walk may stop early and be resumed from its `position`.
    ///   - isReserved: the walk is part of a transaction that has locked all partitions; see
    ///     `NodeContext.askPrimaries`.
    package init(
        _ node: NodeContext, callerLoop: EventLoop, in database: DatabaseID = .httpCache,
        from position: KeyspacePosition = .start,
        isOrdered: Bool = true, isReserved: Bool = false
    ) {
        self.node = node
        self.isReserved = isReserved
        self.database = database
        plan = WalkPlan(
            from: position.cursor, in: database, isOrdered: isOrdered,
            entries: node.entriesAbout(asSeenFrom: callerLoop))
    }

    package var position: KeyspacePosition? { plan.position.map { KeyspacePosition(loop: 0, cursor: $0) } }

    package mutating func step(_ filter: KeyFilter, _ limits: WalkLimits) async throws(WalkError) -> WalkFindings {
        if stepCount > 0 { await Task.yield() }
        stepCount += 1
        let forRows = Double(min(limits.rows, Self.stepEntries)) / max(yield, 1e-3)
        let wanted = min(limits.entries, Int(min(forRows, Double(Self.stepEntries))))
        let works = plan.step(wanted: wanted).map { cursor in
            WalkWork(
                partition: PartitionID(rawValue: UInt16(cursor.partition)),
                task: .listEntries(filter, from: cursor.hash, entriesMax: wanted), database: database)
        }
        return mergeAnswers(try await node.askPrimaries(works, isReserved: isReserved), limits, wanted: wanted)
    }

    private mutating func mergeAnswers(_ answers: [WalkAnswer], _ limits: WalkLimits, wanted: Int) -> WalkFindings {
        var answers = answers
        var room = min(limits.rows, limits.entries)
        for index in answers.indices where plan.isOrdered {
            answers[index].cut(rowsMax: room)
            room = max(0, room - answers[index].rows.count)
        }
        let used = plan.consumeAnswers(answers, wanted: limits.rows < .max ? .max : wanted)
        let findings = answers.prefix(used).reduce(into: WalkFindings()) { findings, answer in
            findings.rows += answer.rows
            findings.shown += answer.count
        }
        yield = findings.shown == 0 ? 1 : Double(findings.rows.count) / Double(findings.shown)
        return findings
    }
}

extension WalkAnswer {
    /// Leaves the rows beyond `rowsMax` for the next step. Keys with the same hash stay together.
    mutating func cut(rowsMax: Int) {
        guard rows.count > rowsMax else { return }
        let last = rowsMax == 0 ? nil : rows[rowsMax - 1].hash
        guard let end = rows.indices.dropFirst(rowsMax).first(where: { rows[$0].hash != last }) else { return }
        next = rows[end].hash
        rows.removeSubrange(end...)
    }
}

extension NodeContext {
    /// Estimates the number of entries in the cluster from the count on one loop.
    func entriesAbout(asSeenFrom loop: EventLoop) -> Int {
        let shards = cache.shards
        return shards[loop.index].assumeIsolated { $0.entryCount } * shards.count
    }
}
