import Cluster
import Reactor
import Replication

/// Checks the partitions ten times a second, on the first loop: how far their migration is, whether this node holds all
/// its copies, and whether it may leave.
final class PartitionWatch: @unchecked Sendable {
    // Used on the first loop only; other threads at most carry the reference back to it.

    /// The changes since the last check.
    struct News {
        let summary: PartitionSummary
        let progress: MigrationProgress.News?
        /// The number of incomplete partitions, if the node has just given up waiting for them.
        let unfilled: Int?
    }

    private var oneLoop = OneLoop()
    private let loopSet: LoopSet
    private let services: NodeServices
    private let replication: any ReplicatedPartitions
    private let tell: (News) -> Void
    private(set) var summary: PartitionSummary
    private var gate: FillingGate
    private var progress = MigrationProgress()
    private var revisionSeen: UInt64?
    private var revisionOfPrimaries: UInt64?
    /// The states that `summary.partitionCounts` was computed from.
    private var statesSeen: PartitionStates?
    /// Counting all partitions is slow, so it is spaced out to leave the loop time for other work.
    private var nextCountsAt = MonotonicTime.zero
    private var nextCountAt = MonotonicTime.zero
    private var isCounting = false
    /// Incremented whenever `isLeaving` changes, so that an earlier count cannot set `summary.needing`.
    private var round = 0
    private var waiters: [() -> Void] = []
    private var timer: LoopTimer?

    private static let interval = Interval.milliseconds(100)
    private static let databases = DatabaseID.allDurable
    /// The minimum time between two counts, as a multiple of the time that one takes.
    private static let restMin: UInt64 = 20

    /// `tell` is called on the first loop, and never from within this initializer.
    init(_ node: NodeContext, _ replication: any ReplicatedPartitions, tell: @escaping (News) -> Void) {
        loopSet = node.loopSet
        services = node.services
        self.replication = replication
        self.tell = tell
        summary = node.clusterAtStart.partitions
        gate = FillingGate(now: loopSet.loops[0].monotonicNow)
        let timer = LoopTimer(loop: loopSet.loops[0]) { [unowned self] in pollPartitions() }
        timer.start(onGrid: Self.interval)
        self.timer = timer
    }

    func close() {
        timer?.close()
        timer = nil
        waiters = []
    }

    /// Records that a drain of this node has begun or was undone.
    func setLeaving(_ isLeaving: Bool) {
        oneLoop.assertSame()
        guard summary.isLeaving != isLeaving else { return }
        round += 1
        summary.isLeaving = isLeaving
        summary.needing = nil
        tell(News(summary: summary, progress: nil, unfilled: nil))
    }

    func setDeparted(_ hasDeparted: Bool) { summary.hasDeparted = hasDeparted }

    /// Calls `completion` once this node is leaving and no partition needs it.
    func whenNeedless(_ completion: @escaping () -> Void) { waiters.append(completion) }

    private func pollPartitions() {
        timer?.start(onGrid: Self.interval)
        oneLoop.assertSame()
        let before = summary
        let start = Self.now

        if start >= nextCountsAt, revisionSeen != replication.revision, let states = replication.partitions {
            revisionSeen = replication.revision
            var partitionCounts = summary.partitionCounts ?? PartitionCounts()
            partitionCounts.update(from: statesSeen, to: states)
            summary.partitionCounts = partitionCounts
            statesSeen = states
            nextCountsAt = start + Self.now.since(start) * Self.restMin
        }

        if revisionOfPrimaries != replication.revision, let states = replication.partitions {
            revisionOfPrimaries = replication.revision
            for database in Self.databases {
                if let primary = database.partition.flatMap({ states[$0.home].primary }) {
                    summary.databasePrimaries[database] = primary
                }
            }
        }

        let news = summary.partitionCounts.flatMap {
            progress.recordProgress(moving: $0.moving, now: loopSet.loops[0].monotonicNow)
        }
        if summary != before || news != nil { tell(News(summary: summary, progress: news, unfilled: nil)) }
        if start >= nextCountAt, !summary.isFilled || summary.isLeaving { count() }
    }

    private static var now: MonotonicTime { MonotonicClock.now }

    /// Collects the `ReplicaHoldings` of every loop.
    private func count() {
        guard !isCounting else { return }
        isCounting = true
        let first = loopSet.loops[0]
        let round = round
        let start = Self.now
        let counted = Collected<ReplicaHoldings?>(from: loopSet.loops.count) { [self] holdings in
            isCounting = false
            nextCountAt = start + Self.now.since(start) * Self.restMin / 4
            guard timer != nil, !holdings.contains(nil) else { return }
            handleHoldings(holdings.compactMap { $0 }.reduce(ReplicaHoldings(), +), of: round)
        }

        for loop in loopSet.loops {
            loop.execute { [replication] in
                let holdings = replication.holdings(of: loop)
                first.execute { counted.add([holdings]) }
            }
        }
    }

    private func handleHoldings(_ holdings: ReplicaHoldings, of round: Int) {
        oneLoop.assertSame()
        let before = summary
        var unfilled: Int?
        if !summary.isFilled {
            let look = gate.recordProgress(lacking: holdings.lacking, now: loopSet.loops[0].monotonicNow)
            if case .givesUp(let lacking) = look { unfilled = lacking }
            summary.isFilled = gate.isOpen
        }

        if summary.isLeaving, round == self.round {
            summary.note(needing: holdings.needing + services.needing)
        }
        if summary != before { tell(News(summary: summary, progress: nil, unfilled: unfilled)) }

        guard summary.needing == 0 else { return }
        let waiters = waiters
        self.waiters = []
        for waiter in waiters { waiter() }
    }
}
