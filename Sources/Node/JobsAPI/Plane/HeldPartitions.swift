import Cluster
import Host
import JobEngine
import Logging
import Raft
import Reactor
import Settings

/// This node's copies of job partitions, and its view of everybody else's: exchanges reports with the other nodes and
/// tells each copy which members its group should have. Used on the first loop; `JobGroup` decides.
final class HeldPartitions {
    let own: RaftMember
    let folder: JobFolder
    let loop: EventLoop
    let logger: Logger
    private(set) var all: [QueuePartition] = []
    /// By partition. None: jobs have not begun.
    private(set) var groups: [JobGroup] = []
    private(set) var isStopping = false
    var settings: NodeSettings { didSet { reviewSoon() } }
    var onReady: ([ReadyJobs]) -> Void = { _ in }
    /// `groups` were worked out anew.
    var onReview: () -> Void = {}

    private var view: ClusterView
    private var linked: [NodeID: NodeUID] = [:]
    private var placement: JobPlacement
    private var reports: [NodeID: (from: PeerIdentity, report: JobReport)] = [:]
    /// What the others were told last, but for the figures that change with every entry. Nil: they are to be told.
    private var told: JobReport?
    private var isReviewDue = false
    private var timer: LoopTimer?
    private let outbox: CopyOutbox
    private let send: ([PeerMessage]) -> Void

    /// Milliseconds.
    private static let reportInterval: UInt64 = 1_000

    init(_ start: ServiceStart, _ folder: JobFolder, _ view: ClusterView, send: @escaping ([PeerMessage]) -> Void) {
        (own, loop, logger) = (RaftMember(view.snapshot.own), start.group.loops[0], start.logger)
        (self.folder, self.view, self.send, settings) = (folder, view, send, start.settings)
        placement = JobPlacement(view.snapshot.roster, start.settings)
        outbox = CopyOutbox(loop: loop, send: send)
        all = JobPartitionID.first(settings.jobPartitions).map { QueuePartition($0, self) }
        timer = LoopTimer(loop: loop) { [unowned self] in
            told = nil
            reviewSoon()
        }
        timer?.start(after: Self.reportInterval, every: Self.reportInterval)
    }

    subscript(id: JobPartitionID) -> QueuePartition? { Int(id.rawValue) < all.count ? all[Int(id.rawValue)] : nil }

    /// Files follow only a record that is on the disk. Else a crash could leave a file whose log nobody knows.
    var plane: JobPlane? { folder.keptPlane }

    var isAlone: Bool { view.snapshot.roster.nodes.allSatisfy { $0.id == own.id } }

    var storeSettings: JobStoreSettings {
        var store = JobStoreSettings()
        (store.retention, store.diskReserve) = (JobRetention(settings.jobs), settings.jobs.diskReserve)
        store.cacheBytes = settings.jobs.memory / max(1, all.count { $0.store != nil })
        store.trustsClock = !view.snapshot.isAstray
        return store
    }

    func stop(completion: @escaping () -> Void) {
        isStopping = true
        timer?.close()
        let countdown = Countdown(from: all.count, action: completion)
        for partition in all { partition.stop { countdown.arrive() } }
    }
}

// MARK: - Other nodes

extension HeldPartitions {
    /// - Parameter linked: nodes with a link that knows jobs.
    func clusterChanged(_ view: ClusterView, linked: [NodeID: NodeUID]) {
        let (before, now) = (self.view.snapshot, view.snapshot)
        if before.roster.mark != now.roster.mark { placement = JobPlacement(now.roster, settings) }
        if before.links != now.links { told = nil }
        for node in self.linked.keys where linked[node] == nil { reports[node] = nil }
        (self.view, self.linked) = (view, linked)
        reviewSoon()
    }

    func receive(_ report: JobReport, from peer: PeerIdentity) {
        guard reports[peer.id]?.from != peer || reports[peer.id]?.report != report else { return }
        reports[peer.id] = (peer, report)
        reviewSoon()
    }

    /// What is for an earlier life of a node, or has no link, is dropped: Raft sends it again.
    func send(_ message: CopyMessage, of partition: JobPartitionID, to member: RaftMember) {
        guard linked[member.id] == member.uid else {
            self[partition]?.store?.lost(member.id, isReset: false)
            return
        }
        outbox.add(message, of: partition, to: member.id)
    }

    func lost(_ node: NodeID, isReset: Bool) {
        for partition in all { partition.store?.lost(node, isReset: isReset) }
    }
}

// MARK: - Review

extension HeldPartitions {
    func reviewSoon() {
        guard !isReviewDue else { return }
        isReviewDue = true
        loop.atEndOfTurn { [self] in review() }
    }

    private func review() {
        isReviewDue = false
        for partition in all { partition.advance() }
        guard !isStopping else { return }
        let report = ownReport
        if let plane {
            let (peers, settings) = (peers(report), storeSettings)
            groups = all.map { JobGroup($0.id, plane, homes: placement.replicas(of: $0.id), peers: peers) }
            for (partition, group) in zip(all, groups) {
                // Until a node has joined, its roster may be an old one.
                partition.store?.adopt(view.snapshot.isJoined ? group.target : nil)
                partition.store?.adopt(settings)
                if group.hasDropped(own) { partition.remove() }
            }
        }
        tellOthers(report)
        onReview()
    }

    private var ownReport: JobReport {
        var report = JobReport()
        report.revision = plane?.revision ?? 0
        report.mayLead = !view.partitions.isLeaving && !view.snapshot.isAstray
        for partition in all { report.copies[partition.id] = partition.report }
        return report
    }

    private func peers(_ ownReport: JobReport) -> [NodeID: JobPeer] {
        var peers: [NodeID: JobPeer] = [own.id: .linked(own.uid, ownReport)]
        for member in view.snapshot.members + view.snapshot.departing where member.id != own.id {
            if linked[member.id] != nil, let (peer, report) = reports[member.id], peer == member.identity {
                peers[member.id] = .linked(peer.uid, report)
            } else if member.isPresent || !view.snapshot.isJoined {
                peers[member.id] = .awaited
            }
        }
        return peers
    }

    private func tellOthers(_ report: JobReport) {
        var outline = report
        for id in report.copies.keys {
            outline.copies[id]?.last = .zero
            outline.copies[id]?.behind = []
        }
        guard outline != told, !linked.isEmpty else { return }
        told = outline
        let bytes = JobMessage(.report, report.bytes).bytes
        send(linked.keys.map { PeerMessage(.jobs, bytes, to: $0) })
    }
}

extension JobPlacement {
    fileprivate init(_ roster: Roster, _ settings: NodeSettings) {
        self.init(
            nodes: roster.nodes.map { PlacementNode(id: $0.id, weight: $0.weight, zone: $0.zone) },
            replicas: settings.jobReplicas, partitions: settings.jobPartitions, seed: settings.placementSeed)
    }
}
