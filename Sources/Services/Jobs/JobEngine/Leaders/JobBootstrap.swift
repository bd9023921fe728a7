package import Cluster
package import Raft
package import Reactor

// How a cluster agrees on where the logs of its job partitions begin (job rule: bootstrap).
//
// A queue that begins twice loses jobs, because an empty one would replace a full one. So jobs begin only once. When
// all nodes of the roster are linked, the one with the lowest id drafts a manifest of all founders, and asks each node
// to store it. A node keeps one draft at a time, and answers only when it is on disk. Once all have it, jobs have
// begun, and any node with the manifest passes it to nodes that join later. A rejected draft is replaced by one with a
// higher revision.
//
// The same procedure starts new logs when an operator recovers partitions that have lost their majority, or restores a
// backup.
//
// Two manifests meet when a node that has run alone joins a cluster. The one that has had jobs wins, then the one with
// more nodes. The other is given up if it never had a job; otherwise its nodes refuse jobs
// (job rule: manifest conflicts).

package enum JobBootstrapDirective: Hashable, Sendable {
    /// Write `record` to disk, then call `handleSaved`.
    case keep
    case ask(NodeID, JobManifestQuestion)
    /// `manifest` has changed.
    case changed
}

/// A pure core.
package struct JobBootstrap: Sendable {
    /// The state that a node keeps on disk.
    package struct Record: Hashable, Sendable {
        /// The manifest in force.
        package var manifest: JobManifest?
        /// A manifest that this node has agreed to, without knowing yet whether all others have.
        package var draft: JobManifest?

        package init(manifest: JobManifest? = nil, draft: JobManifest? = nil) {
            self.manifest = manifest
            self.draft = draft
        }

        /// The partitions of `next` that name this node as their founder, although it does not remember having agreed
        /// to that. It has lost its record, so it may have founded them before and must not do so again
        /// (job rule: bootstrap).
        package func forgotten(in next: JobManifest, by own: RaftMember) -> [JobPartitionID] {
            guard draft?.id != next.id else { return [] }
            return JobPartitionID.first(next.partitions.count).filter { id in
                next[id].founder == own && (manifest?.id != next.id || manifest?[id] != next[id])
            }
        }
    }

    private let own: PeerIdentity
    private let partitions: Int
    private let seed: PlacementSeed
    package private(set) var record: Record
    /// Whether the current `record` is on disk.
    package private(set) var isSaved = true
    private var roster: Roster
    /// The linked members that support jobs, by id.
    private var linked: [NodeID: NodeUID] = [:]
    /// The nodes that have stored the draft.
    private var agreed: Set<NodeID> = []
    private var asked: Set<NodeID> = []
    /// The nodes that an operator has told this node to go on without. Nil if there is no such request.
    private var givenUp: Set<NodeID>?
    /// The partitions that get a new log, each with its founder.
    private var renewed: [JobPartitionID: NodeID] = [:]
    /// The log ids of the renewed partitions whose files already exist.
    private var logs: [JobPartitionID: UInt64] = [:]
    /// The manifests in force at linked nodes.
    private var manifests: [NodeID: JobManifest] = [:]
    /// Since when this node's manifest has been outranked and without jobs.
    private var worthlessSince: MonotonicTime?
    /// The nodes with a manifest that outranks this node's. While there are any, this node must refuse jobs.
    package private(set) var outrankedBy: [NodeID] = []

    /// The node has a manifest that it may have made alone, and its roster has other nodes. The jobs may be elsewhere,
    /// so it serves nothing until a peer has the same manifest, or it finds data that it stored under this cluster's
    /// name.
    package private(set) var isUnconfirmed: Bool
    /// The node's data is from a cluster of another name, as on a server that was tried out before it joined.
    package private(set) var isRenamed: Bool

    /// How long to wait before yielding, so that requests accepted before the two manifests met can take effect.
    private static let yieldTime = Interval.seconds(2)

    package init(
        own: PeerIdentity, partitions: Int, seed: PlacementSeed, roster: Roster, record: Record = Record(),
        isRenamed: Bool = false
    ) {
        self.own = own
        self.partitions = partitions
        self.seed = seed
        self.roster = roster
        self.record = record
        isUnconfirmed = record.manifest?.partitions.allSatisfy { $0.founder.id == own.id } ?? false
        self.isRenamed = isRenamed
    }

    /// Nil until jobs have begun.
    package var manifest: JobManifest? { record.manifest }

    private var isAlone: Bool { roster.nodes.allSatisfy { $0.id == own.id } }

    private var others: [NodeID] { roster.nodes.map(\.id).filter { $0 != own.id && givenUp?.contains($0) != true } }

    /// The unreachable nodes that keep jobs from beginning.
    package var missing: [NodeID] { manifest == nil || isUnconfirmed ? others.filter { linked[$0] == nil } : [] }

    private var isProposing: Bool {
        givenUp != nil || (manifest == nil && (roster.nodes.map(\.id).min() ?? own.id) == own.id)
    }
}

// MARK: - The node that proposes

extension JobBootstrap {
    /// Links or the roster have changed.
    package mutating func changed(
        _ roster: Roster, linked: [NodeID: NodeUID], using random: inout some RandomNumberGenerator
    ) -> [JobBootstrapDirective] {
        let new = linked.keys.filter { self.linked[$0] == nil }.sorted()
        let wasAlone = isAlone
        self.roster = roster
        self.linked = linked
        // For a node with data, the next `resolveRivals` takes this back before any request is refused.
        if wasAlone, !isAlone, manifest != nil { isUnconfirmed = true }
        asked = asked.filter { linked[$0] != nil }
        manifests = manifests.filter { linked[$0.key] != nil }
        // A newly linked peer may have a later manifest, or a different one.
        let questions = new.map { JobBootstrapDirective.ask($0, .know(above: 0)) }
        return questions + advance(using: &random)
    }

    /// To be called every second until jobs have begun, and when `keep` is done.
    package mutating func advance(using random: inout some RandomNumberGenerator) -> [JobBootstrapDirective] {
        guard isSaved, isProposing else { return requestManifest(using: &random) }
        guard others.allSatisfy({ linked[$0] != nil }) else { return [] }
        guard let draft = record.draft else {
            record.draft = makeDraft(above: manifest?.revision ?? 0, using: &random)
            agreed = []
            return requestSave()
        }
        guard !others.allSatisfy(agreed.contains) else { return begin(draft) }
        let open = others.filter { !agreed.contains($0) && !asked.contains($0) }
        asked.formUnion(open)
        return open.map { .ask($0, .agree(draft, roster: roster.version)) }
    }

    private func requestManifest(using random: inout some RandomNumberGenerator) -> [JobBootstrapDirective] {
        guard rivals.isEmpty, !isUnconfirmed else { return askAll() }
        guard manifest == nil, let id = linked.keys.sorted().randomElement(using: &random) else { return [] }
        return [.ask(id, .know(above: 0))]
    }

    private mutating func begin(_ draft: JobManifest) -> [JobBootstrapDirective] {
        let tell = others.map { JobBootstrapDirective.ask($0, .begun(draft)) }
        return adopt(draft) + tell
    }

    private mutating func adopt(_ manifest: JobManifest) -> [JobBootstrapDirective] {
        record = Record(manifest: manifest)
        isUnconfirmed = false
        givenUp = nil
        renewed = [:]
        agreed = []
        asked = []
        return requestSave() + [.changed]
    }

    private mutating func requestSave() -> [JobBootstrapDirective] {
        isSaved = false
        return [.keep]
    }

    /// The record is on the disk.
    package mutating func handleSaved(_ record: Record) { isSaved = record == self.record }

    private func makeDraft(
        above revision: UInt32, using random: inout some RandomNumberGenerator
    ) -> JobManifest {
        let nodes = roster.nodes.filter { givenUp?.contains($0.id) != true }
        let placement = JobPlacement(
            nodes: nodes.map { PlacementNode(id: $0.id, weight: $0.weight, zone: $0.zone) }, replicas: 1,
            partitions: partitions, seed: seed)
        let led = JobPartitionID.first(partitions).map { id -> JobManifest.Partition in
            if let manifest, renewed[id] == nil { return manifest[id] }
            let node = renewed[id] ?? placement.replicas(of: id)[0]
            let founder = RaftMember(id: node, uid: linked[node] ?? own.uid)
            return JobManifest.Partition(logID: logs[id] ?? random.next(), founder: founder)
        }
        return JobManifest(id: manifest?.id ?? random.next(), revision: revision + 1, partitions: led)
    }

    /// Goes on without these nodes, at an operator's request. `founders` maps each partition that gets a new log to the
    /// node that founds it.
    package mutating func giveUp(
        _ nodes: Set<NodeID>, founders: [JobPartitionID: NodeID] = [:], logs: [JobPartitionID: UInt64] = [:],
        using random: inout some RandomNumberGenerator
    ) -> [JobBootstrapDirective] {
        givenUp = nodes
        renewed = founders
        self.logs = logs
        record.draft = nil
        agreed = []
        asked = []
        return advance(using: &random)
    }

    /// Cancels `giveUp` when the other nodes have not agreed in time.
    package mutating func stopGivingUp() {
        guard givenUp != nil else { return }
        givenUp = nil
        renewed = [:]
        record.draft = nil
        agreed = []
        asked = []
    }
}

// MARK: - Questions and answers

extension JobBootstrap {
    /// Answers another node. If the directives include `keep`, send the answer only once that is done.
    package mutating func answer(
        _ question: JobManifestQuestion, from node: NodeID
    ) -> (JobManifestAnswer, [JobBootstrapDirective]) {
        switch question {
        case .know(let revision):
            guard let manifest, manifest.revision > revision else { return (.no, []) }
            return (.begun(manifest), [])
        case .begun(let other): return (.agreed, handleManifest(other, at: node))
        case .agree(let other, let version):
            guard other.partitions.count == partitions, version == roster.version else { return (.no, []) }
            if let manifest, other.id != manifest.id || other.revision <= manifest.revision {
                return (.begun(manifest), [])
            }
            guard other != record.draft else { return (.agreed, isSaved ? [] : [.keep]) }
            if let draft = record.draft, draft.revision >= other.revision { return (.promised(draft.revision), []) }
            record.draft = other
            return (.agreed, requestSave())
        }
    }

    private mutating func handleManifest(_ manifest: JobManifest, at node: NodeID) -> [JobBootstrapDirective] {
        let hadRivals = !rivals.isEmpty
        if linked[node] != nil { manifests[node] = manifest }
        let directives = adoptManifest(manifest)
        // Nodes that had no manifest when they were linked count too.
        return hadRivals || rivals.isEmpty ? directives : directives + askAll()
    }

    /// Adopts a manifest that is in force elsewhere, if this node has none or an earlier revision of it.
    private mutating func adoptManifest(_ other: JobManifest) -> [JobBootstrapDirective] {
        guard other.partitions.count == partitions else { return [] }
        guard manifest.map({ $0.id == other.id && $0.revision < other.revision }) ?? true else { return [] }
        return adopt(other)
    }

    /// - Parameter answer: nil if the node did not answer.
    package mutating func handleAnswer(
        _ node: NodeID, _ question: JobManifestQuestion, _ answer: JobManifestAnswer?,
        using random: inout some RandomNumberGenerator
    ) -> [JobBootstrapDirective] {
        if case .begun(let manifest) = answer { return handleManifest(manifest, at: node) }
        guard case .agree(let draft, _) = question else { return [] }
        asked.remove(node)
        guard draft == record.draft else { return [] }
        switch answer {
        case .agreed:
            agreed.insert(node)
            return advance(using: &random)
        case .promised(let revision):
            record.draft = makeDraft(above: max(revision, draft.revision), using: &random)
            agreed = []
            return requestSave()
        // The node has a different roster, or did not answer. It is asked again within a second.
        case .no, .begun, nil: return []
        }
    }
}

// MARK: - Two manifests

extension JobBootstrap {
    private var rivals: [NodeID: JobManifest] { manifests.filter { manifest != nil && $0.value.id != manifest?.id } }

    private func askAll() -> [JobBootstrapDirective] { linked.keys.sorted().map { .ask($0, .know(above: 0)) } }

    /// Decides between this node's manifest and those of others. To be called when reports change, and once a second.
    ///
    /// - Parameters:
    ///   - use: the use that each node reports, including this one.
    ///   - holders: the nodes that have copies under this node's manifest.
    package mutating func resolveRivals(_ use: [NodeID: JobUse], holders: Set<NodeID>, at now: MonotonicTime)
        -> [JobBootstrapDirective]
    {
        let rivals = rivals
        let since = worthlessSince ?? now
        outrankedBy = []
        worthlessSince = nil
        if isAlone || (use[own.id] == .used && !isRenamed) || manifests.count > rivals.count { isUnconfirmed = false }
        if !isUnconfirmed { isRenamed = false }
        guard !rivals.isEmpty else { return [] }

        let allies = (manifests.keys.filter { rivals[$0] == nil } + [own.id]).sorted()
        let sides = Dictionary(grouping: rivals.keys.sorted()) { rivals[$0]?.id }.values + [allies]
        let rank = { (side: [NodeID]) in (side.contains { use[$0] == .used } ? 1 : 0, side.count) }
        let best = sides.max { rank($0) == rank($1) ? $0[0] > $1[0] : rank($0) < rank($1) }
        guard let best, best != allies else { return [] }
        outrankedBy = best

        let consulted = holders.filter { roster[$0] != nil && rivals[$0] == nil }.union(allies)
        guard consulted.allSatisfy({ use[$0] == .unused }),
            let winner = best.compactMap({ rivals[$0] }).max(by: { $0.revision < $1.revision }),
            winner.partitions.count == partitions
        else { return [] }

        worthlessSince = since
        guard now >= since + Self.yieldTime else { return [] }
        outrankedBy = []
        worthlessSince = nil
        // Tell the others at once, or they would count this node's next job towards the manifest it has given up.
        return adopt(winner) + linked.keys.sorted().map { .ask($0, .begun(winner)) }
    }
}
