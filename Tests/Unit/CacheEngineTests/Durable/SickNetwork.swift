import Cluster
import Reactor
import Replication
import TestSupport

@testable import CacheEngine

/// Processes that each join a `ClusterCore`, the replica of database 8's home and its `DurableCore`, as their shells
/// do. They share one `NaiveLog`, which answers a process that is linked to a majority.
final class SickNetwork {
    static let home = testDatabase.partition!.home
    /// Milliseconds that each step of the clock, frame and call to the log takes.
    private static let beat: Interval = 10
    private static let mtu = 1_450

    final class Process {
        let node: Int
        var cluster: ClusterCore
        var replication: ReplicationCore
        var replica: PartitionReplica?
        var store = NaiveStore(contents: NaiveShard.Contents())
        let database = try! DatabaseNode()
        /// The last report of `database`, as its `DurableHost` would keep it.
        var report = DurableReport()
        var wakeAt = MonotonicTime.never
        var isRunning = true
        var outbox = PeerOutbox(.replication, linkForLong: .control)
        var ends: [ConnectionID: End] = [:]

        init(_ node: Int, _ cluster: ClusterCore, at moment: Moment) {
            self.node = node
            self.cluster = cluster
            replication = ReplicationCore(own: CopyID(cluster.own), settings: ReplicationSettings(), at: moment)
            _ = replication.setTermRules(.on)
        }

        func route(hops: Int = 0) -> ReplicaRoute { replica?.route(isRead: false, hops: hops) ?? .wait }
    }

    struct End {
        unowned let peer: Process
        let id: ConnectionID
        /// A long frame was lost, and all later ones wait behind it.
        var isJammed = false
    }

    /// The faults, by node.
    var logless: Set<Int> = []
    var neverLoading: Set<Int> = []
    var dropsLongFrames: (_ from: Int, _ to: Int) -> Bool = { _, _ in false }
    var cut: Set<Int> = []
    /// The log awaits a restore.
    var refusesClaims = false

    /// The first process of each node listens at its address.
    private(set) var nodes: [Process] = []
    private var processes: [Process] = []
    private(set) var now: MonotonicTime = 1_000
    /// When each node's client last had a large write confirmed, by the cache and by the durable database.
    private(set) var cachedAt: [Int: MonotonicTime] = [:]
    private(set) var storedAt: [Int: MonotonicTime] = [:]
    private(set) var offerCount = 0
    private let roster: Roster
    private let log = NaiveLog()
    private var due: [() -> Void] = []
    private var lastAccepted: UInt64 = 0
    private var random = SeededRandom(seed: 1)

    init(count: Int) {
        let entries = (0..<count).map {
            RosterNode(id: Self.id($0), host: "10.0.0.\($0 + 1)", peer: 1, http: 2, resp: 3)
        }
        roster = Roster(cluster: "test", generation: 1, nodes: entries, replicas: 3)
        for node in 0..<count { nodes.append(start(node)) }
    }

    static func id(_ node: Int) -> NodeID { NodeID("n\(node)")! }

    private static func node(_ id: NodeID) -> Int { Int(id.text.dropFirst())! }

    private var moment: Moment {
        Moment(monotonic: now, wall: WallTime(milliseconds: 1_700_000_000_000 + now.milliseconds))
    }

    /// The home's primary, as `node` knows it.
    func primary(at node: Int) -> Int? { nodes[node].replica?.record.map { Self.node($0.primary.node) } }

    /// Starts a process that listens nowhere, as a clone does.
    func start(_ node: Int) -> Process {
        let identity = PeerIdentity(
            id: Self.id(node), uid: NodeUID(high: UInt64(node), low: 1),
            boot: BootID(wall: moment.wall, after: nil, using: &random))
        let core = ClusterCore(
            own: identity, file: roster, saved: roster, settings: MembershipSettings(), at: moment, using: &random)
        let process = Process(node, core, at: moment)
        processes.append(process)
        give(.start, to: process)
        return process
    }

    func kill(_ process: Process) {
        process.isRunning = false
        for id in process.ends.keys.sorted() { perform(.close(id, afterWriting: false), process) }
    }

    func restart(_ node: Int) {
        kill(nodes[node])
        run(for: 1_000)
        nodes[node] = start(node)
    }

    func drain(_ node: Int) { perform(nodes[node].replication.setLeaving(true), nodes[node]) }

    /// Each node's client tries a large write twice a second.
    func run(for time: UInt64) {
        for _ in 0..<time / Self.beat.milliseconds {
            now += Self.beat
            for process in processes where process.isRunning {
                perform(process.replication.checkForStall(at: moment), process)
            }
            let actions = due
            due = []
            for action in actions { action() }
            for process in processes where process.isRunning { endTurn(process) }
            guard now.milliseconds.isMultiple(of: 500) else { continue }
            for process in nodes where process.isRunning { write(at: process, path: []) }
        }
    }

    // MARK: The cluster

    private func give(_ input: ClusterInput, to process: Process) {
        guard process.isRunning else { return }
        for directive in process.cluster.step(input, at: moment, using: &random) {
            switch directive {
            case .link(let link): perform(link, process)
            case .wake(let time): process.wakeAt = time
            case .persist(let roster): later(.rosterSaved(roster.version), process)
            case .message(let peer, _, let type, let payload): received(type, payload, from: peer, process)
            case .event, .roster, .placement, .joined, .links, .clocks, .condition:
                perform(process.replication.adopt(process.cluster.snapshot), process)
            default: break
            }
        }
    }

    private func later(_ input: ClusterInput, _ process: Process) {
        due.append { [unowned self] in give(input, to: process) }
    }

    private func perform(_ directive: LinkDirective, _ process: Process) {
        switch directive {
        case .dial(let id, let target, _):
            let peer = nodes.count == roster.nodes.count ? nodes[Self.node(target.id)] : nil
            guard let peer, peer.isRunning else { return later(.link(.dialFailed(id, .refused)), process) }
            guard cut != [process.node, peer.node] else { return later(.link(.dialFailed(id, .timedOut)), process) }
            lastAccepted += 2
            let accepted = ConnectionID(rawValue: lastAccepted)
            process.ends[id] = End(peer: peer, id: accepted)
            peer.ends[accepted] = End(peer: process, id: id)
            later(.link(.accepted(accepted, claimed: nil)), peer)
            later(.link(.connected(id)), process)
        case .write(let id, let frame, _):
            guard let end = process.ends[id], !end.isJammed else { return }
            let isLost = frame.size > Self.mtu && dropsLongFrames(process.node, end.peer.node)
            guard !isLost, cut != [process.node, end.peer.node] else {
                process.ends[id]!.isJammed = true
                return
            }
            later(.link(.received(end.id, frame)), end.peer)
        case .close(let id, _):
            guard let end = process.ends.removeValue(forKey: id), !end.isJammed, cut != [process.node, end.peer.node]
            else { return }
            later(.link(.closed(end.id, .ended)), end.peer)
        default: break
        }
    }

    // MARK: The home

    private func received(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity, _ process: Process) {
        switch type {
        case .replication:
            for range in ReplicationCodec.messages(in: payload.span) {
                guard let message = try? ReplicationCodec.decode(payload.span.extracting(range)) else { continue }
                if case .offer = message.body { offerCount += 1 }
                step(process) { $0.handleMessage(message, from: CopyID(peer), &$1, at: moment) }
            }
        case .records:
            perform(
                process.replication.handleRecordMessage(try! RecordMessage(decoding: payload.span), from: peer.id),
                process)
        case .state:
            perform(
                process.replication.handleStateMessage(try! StateMessage(decoding: payload.span), from: CopyID(peer)),
                process)
            perform(process.replication.handleTagsRead(of: peer.id), process)
        default:
            let path = Array(payload[2..<2 + Int(payload[1])])
            if let answer = Answer(rawValue: payload[0]) {
                self.answer(answer, at: process, path: path)
            } else {
                write(at: process, path: path)
            }
        }
    }

    private func perform(_ directives: [ReplicationCore.Directive], _ process: Process) {
        for directive in directives {
            switch directive {
            case .view(let view) where process.replica == nil:
                process.replica = PartitionReplica(
                    partition: Self.home, own: CopyID(process.cluster.own), view: view.view(of: Self.home), at: moment)
                process.replica?.fitness = .cold
                if process.replication.isTrusted { perform([.trust], process) }
            case .view(let view): step(process) { $0.viewChanged(view.view(of: Self.home), &$1, at: moment) }
            case .show:
                guard let record = process.replication.table[Self.home] else { continue }
                step(process) { $0.handleGossip(record, &$1, at: moment) }
            case .mistrust: step(process) { replica, _ in replica.handleStall(at: moment) }
            case .trust: step(process) { $0.restoreTrust(&$1, at: moment) }
            case .send(let message): process.outbox.append(message)
            case .readTags: break
            }
        }
    }

    private func step(_ process: Process, _ body: (inout PartitionReplica, inout NaiveStore) -> [ReplicaDirective]) {
        guard process.replica != nil else { return }
        for directive in body(&process.replica!, &process.store) {
            switch directive {
            case .send(let message, let peer, let kind):
                ReplicationCodec.append(message, to: peer, over: kind, in: &process.outbox)
            case .publish(let record): process.replication.publish(record, of: Self.home)
            default: break
            }
        }
    }

    private func endTurn(_ process: Process) {
        if process.wakeAt <= now { give(.wake, to: process) }
        perform(process.replication.tick(), process)
        advanceDatabase(process)
        countKeysElsewhere(process)
        let fitness = process.database.core.fitness(now: now)
        if let replica = process.replica, replica.fitness != fitness || replica.nextDeadline <= now {
            process.replica?.fitness = fitness
            step(process) { $0.tick(&$1, at: moment) }
        }
        give(.send(process.outbox.drainMessages() + process.replication.takeRecordMessages()), to: process)
    }

    // MARK: The database

    private func advanceDatabase(_ process: Process) {
        let database = process.database
        database.time = now
        database.core.isOffering = process.replica?.isYielding ?? false
        database.core.isOwner = process.replica?.isOwner ?? false
        database.core.mayHaveRival = process.replica?.mayHaveRival(at: now) ?? false
        switch process.route() {
        case .execute, .full: database.core.home = .here(isWhole: true)
        case .wait: database.core.home = .unsure
        case .forward: database.core.home = .away
        }
        guard let (ticket, request) = database.core.nextCall(&database.harness.table, now: now) else { return }
        if case .page = request, neverLoading.contains(process.node) { return }
        let hasMajority = 2 * (process.cluster.snapshot.links.count + 1) > roster.nodes.count
        let isRefused = logless.contains(process.node) || (refusesClaims && request == .claim)
        let answer = hasMajority && !isRefused ? log.perform(request) : nil
        due.append { database.answered(ticket, answer) }
    }

    private func countKeysElsewhere(_ process: Process) {
        let (old, new) = (process.report, process.database.report)
        process.database.harness.table.account.keepElsewhere(
            new.bytesElsewhere - old.bytesElsewhere, entries: new.keysElsewhere - old.keysElsewhere)
        process.report = new
    }

    private enum Answer: UInt8 {
        case cached = 1
        case stored
    }

    /// `path` lists the nodes that have forwarded the write.
    private func write(at process: Process, path: [UInt8]) {
        switch process.route(hops: path.count) {
        case .forward(let targets): send(0, path + [UInt8(process.node)], to: targets[0], from: process)
        case .execute:
            answer(.cached, at: process, path: path)
            let database = process.database
            guard database.core.takesRequests else {
                database.core.isWanted = true
                return
            }
            try! database.harness.putPlain(durableKey(0), [1])
            database.commit { [unowned self, unowned process] in answer(.stored, at: process, path: path) }
        default: break
        }
    }

    private func answer(_ answer: Answer, at process: Process, path: [UInt8]) {
        if let last = path.last { return send(answer.rawValue, path.dropLast(), to: Self.id(Int(last)), from: process) }
        if answer == .cached { cachedAt[process.node] = now } else { storedAt[process.node] = now }
    }

    private func send(_ kind: UInt8, _ path: [UInt8], to target: NodeID, from process: Process) {
        let payload = [kind, UInt8(path.count)] + path + [UInt8](repeating: 0, count: 2 * Self.mtu)
        process.outbox.append(PeerMessage(.publish, payload, to: target))
    }
}

extension CopyID {
    fileprivate init(_ process: PeerIdentity) { self.init(node: process.id, boot: process.boot) }
}
