import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport

/// A node of a new cluster: the shipping `JobBootstrap`, which agrees with the others on where job partitions begin.
struct BootstrapProcess: SimulatedProcess {
    typealias Configuration = RaftProcess.Configuration

    private(set) var core: JobBootstrap
    private let roster: Roster
    private var links: RaftLinks
    private var random: SeededRandom
    private var tickAt: MonotonicTime = 0
    /// When the mutant stops waiting for absent nodes.
    private let patienceEnd: MonotonicTime
    /// Records on their way to the disk, oldest first.
    private var saving: [(record: JobBootstrap.Record, founded: [UInt64])] = []
    /// The last one that went to the disk, and the logs that this node must not found again.
    private var saved: (record: JobBootstrap.Record, spent: Set<UInt64>)
    /// Logs that it has founded, until the watch takes them.
    private var founded: [UInt64] = []
    private let own: RaftMember
    private let mutant: Mutant?
    /// They wait for the disk.
    private var answers: [(message: RaftLinks.Message, peer: RaftMember)] = []
    private var unanswered: [NodeID: Set<JobManifestQuestion>] = [:]

    init(_ start: ProcessStart<Configuration>) {
        let (machines, now) = (start.configuration.machines, start.moment.monotonic)
        let own = PeerIdentity(
            id: ClusterLayout.id(of: start.machine), uid: NodeUID(high: 0, low: 1), boot: BootID(rawValue: 1))
        (roster, random) = (ClusterLayout.roster(0..<machines), start.random)
        links = RaftLinks(machine: start.machine, of: machines, own: RaftMember(own), at: now)
        patienceEnd = start.configuration.mutant == .genesisWithoutAll ? now + 5_000 : .never
        let record = start.files["record"].flatMap { try? JobBootstrap.Record($0) } ?? JobBootstrap.Record()
        // A record is saved together with what is founded under it.
        saved = (record, Set(record.manifest?.partitions.map(\.logID) ?? []))
        (self.own, mutant) = (RaftMember(own), start.configuration.mutant)
        core = JobBootstrap(own: own, partitions: 4, seed: PlacementSeed(rawValue: 1), roster: roster, record: record)
    }

    mutating func handle(_ event: ProcessEvent<Configuration>, at moment: Moment, calls: inout [SystemCall]) {
        let now = moment.monotonic
        for news in links.handle(event, at: now, calls: &calls) { note(news, calls: &calls) }
        if case .terminate = event { calls.append(.exit) }
        if case .persisted = event {
            founded += saving[0].founded
            core.handleSaved(saving.removeFirst().record)
            tickAt = now
        }
        if tickAt <= now {
            tickAt = now + 1_000
            let isImpatient = now >= patienceEnd && !core.missing.isEmpty && core.record.draft == nil
            perform(
                isImpatient ? core.giveUp(Set(core.missing), using: &random) : core.advance(using: &random),
                calls: &calls)
        }
        while saving.isEmpty, let (message, peer) = answers.popLast() { links.send(message, to: peer, calls: &calls) }
        calls.append(.wake(at: min(links.nextWake, tickAt)))
    }

    mutating func takeFounded() -> [UInt64] {
        defer { founded = [] }
        return founded
    }

    /// The logs that this node founds once its record is saved.
    private mutating func found() -> [UInt64] {
        defer { saved.record = core.record }
        guard let manifest = core.manifest else { return [] }
        if mutant != .foundAgain {
            saved.spent.formUnion(saved.record.forgotten(in: manifest, by: own).map { manifest[$0].logID })
        }
        return manifest.partitions.filter { $0.founder == own && saved.spent.insert($0.logID).inserted }.map(\.logID)
    }

    private mutating func note(_ news: RaftLinks.News, calls: inout [SystemCall]) {
        switch news {
        case .up: noteLinks(calls: &calls)
        case .down(let peer, _):
            for question in unanswered.removeValue(forKey: peer.id) ?? [] {
                perform(core.handleAnswer(peer.id, question, nil, using: &random), calls: &calls)
            }
            noteLinks(calls: &calls)
        case .message(.question(let question), let peer):
            let (answer, directives) = core.answer(question, from: peer.id)
            answers.append((.answer(question, answer), peer))
            perform(directives, calls: &calls)
        case .message(.answer(let question, let answer), let peer):
            guard unanswered[peer.id]?.remove(question) != nil else { return }
            perform(core.handleAnswer(peer.id, question, answer, using: &random), calls: &calls)
        case .message: preconditionFailure("a message of another kind of run")
        }
    }

    private mutating func noteLinks(calls: inout [SystemCall]) {
        let linked = Dictionary(links.peers.map { ($0.id, $0.uid) }) { first, _ in first }
        perform(core.changed(roster, linked: linked, using: &random), calls: &calls)
    }

    private mutating func perform(_ directives: [JobBootstrapDirective], calls: inout [SystemCall]) {
        for directive in directives {
            switch directive {
            case .keep:
                let founded = found()
                saving.append((core.record, founded))
                calls.append(.persist(0, name: "record", core.record.bytes))
            case .ask(let node, let question):
                guard let peer = links.peers.first(where: { $0.id == node }) else { continue }
                unanswered[node, default: []].insert(question)
                links.send(.question(question), to: peer, calls: &calls)
            case .changed: break
            }
        }
    }
}

extension JobBootstrap.Record {
    fileprivate var bytes: [UInt8] {
        var writer = WireWriter()
        for manifest in [manifest, draft] {
            writer.append(UInt8(manifest == nil ? 0 : 1))
            if let manifest { writer.append(manifest) }
        }
        return writer.bytes
    }

    fileprivate init(_ bytes: [UInt8]) throws(WireError) {
        var reader = WireReader(bytes.span)
        self.init()
        if try reader.number(UInt8.self) == 1 { manifest = try reader.jobManifest() }
        if try reader.number(UInt8.self) == 1 { draft = try reader.jobManifest() }
    }
}
