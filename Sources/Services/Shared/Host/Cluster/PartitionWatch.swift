import Cluster
import Reactor
import Replication

/// Looks at the partitions ten times a second, on the first loop: how far they are on their way, whether this node
/// holds what it is to hold, and whether it may go.
final class PartitionWatch: @unchecked Sendable {
    // Used on the first loop only; other threads at most carry the reference back to it.

    /// The changes since the last check.
    struct News {
        let summary: PartitionSummary
        let progress: MigrationProgress.News?
        /// The node is taken to be filled though so many partitions lack something here.
        let unfilled: Int?
    }

    private var oneLoop = OneLoop()
    private let group: LoopGroup
    private let services: NodeServices
    private let replication: any ReplicatedPartitions
    private let tell: (News) -> Void
    private(set) var summary: PartitionSummary
    private var gate: FillingGate
    private var progress = MigrationProgress()
    private var revisionSeen: UInt64?
    /// The states that `summary.census` was computed from.
    private var statesSeen: PartitionStates?
    /// Counting all partitions takes its time: it is not to fill the loop's.
    private var nextCensusAt: UInt64 = 0
    private var nextCountAt: UInt64 = 0
    private var isCounting = false
    /// Rises with `isLeaving`: what was counted before it does not count.
    private var round = 0
    private var waiters: [() -> Void] = []
    private var timer: LoopTimer?

    /// Milliseconds.
    private static let interval: UInt64 = 100
    private static let groups = DatabaseID.all.filter(\.isGroup)
    /// Between two looks, times what one takes.
    private static let restMin: UInt64 = 20

    /// `tell` is called on the first loop, never within a call.
    init(_ node: NodeContext, _ replication: any ReplicatedPartitions, tell: @escaping (News) -> Void) {
        group = node.group
        services = node.services
        self.replication = replication
        self.tell = tell
        summary = node.clusterAtStart.partitions
        gate = FillingGate(now: group.loops[0].monotonicNow)
        let timer = LoopTimer(loop: group.loops[0]) { [unowned self] in look() }
        timer.start(onGrid: Self.interval)
        self.timer = timer
    }

    func close() {
        timer?.close()
        timer = nil
        waiters = []
    }

    /// The node is told to own nothing, or no longer to.
    func setLeaving(_ isLeaving: Bool) {
        oneLoop.assertSame()
        guard summary.isLeaving != isLeaving else { return }
        round += 1
        summary.isLeaving = isLeaving
        summary.needing = nil
        tell(News(summary: summary, progress: nil, unfilled: nil))
    }

    func setDeparted(_ hasDeparted: Bool) { summary.hasDeparted = hasDeparted }

    /// Calls `completion` once no partition needs this node, which leaves.
    func whenNeedless(_ completion: @escaping () -> Void) { waiters.append(completion) }

    private func look() {
        timer?.start(onGrid: Self.interval)
        oneLoop.assertSame()
        let before = summary
        let start = Self.now
        if start >= nextCensusAt, revisionSeen != replication.revision, let states = replication.partitions {
            revisionSeen = replication.revision
            var census = summary.census ?? PartitionCensus()
            census.update(from: statesSeen, to: states)
            summary.census = census
            statesSeen = states
            nextCensusAt = start + (Self.now - start) * Self.restMin
        }
        if let states = replication.partitions {
            for group in Self.groups {
                if let primary = group.partition.flatMap({ states[$0].primary }) {
                    summary.groupPrimaries[group] = primary
                }
            }
        }
        let news = summary.census.flatMap { progress.look(moving: $0.moving, now: group.loops[0].monotonicNow) }
        if summary != before || news != nil { tell(News(summary: summary, progress: news, unfilled: nil)) }
        if start >= nextCountAt, !summary.isFilled || summary.isLeaving { count() }
    }

    private static var now: UInt64 { EventLoop.nanoseconds / 1_000_000 }

    /// Asks every loop how it stands with its partitions.
    private func count() {
        guard !isCounting else { return }
        isCounting = true
        let first = group.loops[0]
        let round = round
        let start = Self.now
        let counted = Collected<ReplicaHoldings?>(from: group.loops.count) { [self] holdings in
            isCounting = false
            nextCountAt = start + (Self.now - start) * Self.restMin / 4
            guard timer != nil, !holdings.contains(nil) else { return }
            take(holdings.compactMap { $0 }.reduce(ReplicaHoldings(), +), of: round)
        }
        for loop in group.loops {
            loop.execute { [replication] in
                let holdings = replication.holdings(of: loop)
                first.execute { counted.add([holdings]) }
            }
        }
    }

    private func take(_ holdings: ReplicaHoldings, of round: Int) {
        oneLoop.assertSame()
        let before = summary
        var unfilled: Int?
        if !summary.isFilled {
            let look = gate.look(lacking: holdings.lacking, now: group.loops[0].monotonicNow)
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
