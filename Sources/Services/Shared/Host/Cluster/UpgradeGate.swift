package import Cluster
import Reactor
package import Web

/// A gate keeps off what an earlier release cannot read (job rule: upgrade gates). Its raw value is the version of the
/// peer protocol that it waits for. It is open on each node whose registry has its key, and never shuts again.
///
/// The key names the id of the jobs' manifest. The package starts every server alone, and the registry merges all keys,
/// so without the id a server that joins would open the gate of its new cluster.
package enum UpgradeGate: UInt16, Sendable {
    /// Job tables 10. Only a release that wrote old data reads this key, after a step back.
    case fairTurns = 13
    /// Job tables 11, and the move of database 0. A cluster with old data opens it by itself
    /// (durable rule: first move).
    case durableZero = 14
    /// Job tables 12, and the move of databases 1 to 7. A cluster that lacks it opens it with `tribe upgrade finish`.
    case durableSeven = 15
    /// All that the previous release cannot read. It opens only with `tribe upgrade finish`, or when a cluster of new
    /// nodes begins its jobs. Until then, the cluster can go back. It belongs to no move, because a node that has moved
    /// writes that move's keys again by itself.
    case finish = 16

    fileprivate func key(manifestID: UInt64) -> String { RegistryView.stateKey("\(rawValue)", manifestID) }

    fileprivate func record(manifestID: UInt64) -> (key: String, value: [UInt8]?) {
        (key(manifestID: manifestID), Array("\(rawValue)".utf8))
    }
}

extension DatabaseMove {
    /// The gates that open together, and begin the move.
    fileprivate var gates: [UpgradeGate] {
        switch self {
        case .zero: [.fairTurns, .durableZero]
        case .oneToSeven: [.durableSeven]
        }
    }

    /// This key says that no keys are left to move.
    fileprivate func movedKey(manifestID: UInt64) -> String { RegistryView.stateKey(name, manifestID) }

    /// This key has the fixed plan. A gate's key cannot hold it, because a late proposal would overwrite it.
    fileprivate func planKey(manifestID: UInt64) -> String { RegistryView.stateKey("plan-\(name)", manifestID) }

    /// The registry's keys for a move whose gates are open.
    fileprivate func records(_ plan: MovePlan, hasMoved: Bool, manifestID id: UInt64)
        -> [(key: String, value: [UInt8]?)]
    {
        var records = gates.map {
            plan == MovePlan() ? $0.record(manifestID: id) : ($0.key(manifestID: id), plan.json)
        }
        if plan.isFixed { records.append((planKey(manifestID: id), plan.json)) }
        if hasMoved { records.append((movedKey(manifestID: id), Array("true".utf8))) }
        return records
    }
}

extension RegistryView {
    /// The keys of all releases' gates begin with this. Backups leave them out, because they describe the nodes and not
    /// their data.
    package static let gateKeyPrefix = "state/protocol"

    fileprivate static func stateKey(_ name: String, _ manifestID: UInt64) -> String {
        "\(gateKeyPrefix)-\(name)-\(String(manifestID, radix: 16))"
    }

    package func hasKey(of gate: UpgradeGate, manifestID: UInt64) -> Bool {
        self[gate.key(manifestID: manifestID)] != nil
    }

    /// Whether `UpgradeGate.finish` is open. Its key counts only once the moves have ended, so that the command that
    /// writes it need not wait for them.
    package func isUpgradeFinished(manifestID id: UInt64) -> Bool {
        hasKey(of: .finish, manifestID: id) && hasEnded(.oneToSeven, manifestID: id)
    }

    package func hasBegun(_ move: DatabaseMove, manifestID: UInt64) -> Bool {
        move.gates.last.map { hasKey(of: $0, manifestID: manifestID) } ?? false
    }

    package func hasEnded(_ move: DatabaseMove, manifestID: UInt64) -> Bool {
        self[move.movedKey(manifestID: manifestID)] != nil
    }

    /// Whether the move has ended under any manifest.
    package func hasEverEnded(_ move: DatabaseMove) -> Bool {
        !entries(prefix: "\(Self.gateKeyPrefix)-\(move.name)-").isEmpty
    }

    /// The fixed plan, or else the latest proposal.
    package func plan(of move: DatabaseMove, manifestID id: UInt64) -> MovePlan? {
        let keys = [move.planKey(manifestID: id)] + move.gates.map { $0.key(manifestID: id) }
        return keys.lazy.compactMap { self[$0]?.value.flatMap(MovePlan.init(json:)) }.first
    }
}

extension NodeCluster {
    /// The other nodes that keep a gate shut. One that is absent may come back with any release.
    package func obstacles(to gate: UpgradeGate) -> (older: [NodeID], absent: [NodeID]) {
        let nodes = view.snapshot.roster.nodes.map(\.id) + view.snapshot.departing.map(\.id)
        let others = Set(nodes).subtracting([view.snapshot.own.id]).sorted()
        return (
            others.filter { linkVersion(of: $0).map { $0 < gate.rawValue } ?? false },
            others.filter { linkVersion(of: $0) == nil }
        )
    }

    /// Opens the move's gates, and records its plan and its end. Writes even the keys that the registry has.
    package func record(
        _ move: DatabaseMove, plan: MovePlan = MovePlan(), hasMoved: Bool = false, manifestID: UInt64
    ) async -> RegistryOutcome {
        let records = move.records(plan, hasMoved: hasMoved, manifestID: manifestID)
        return await awaitCallback { registry.change(records, by: "upgrade", completion: $0) }
    }

    /// Writes the key of `UpgradeGate.finish`. With a plan, the same change begins the move of databases 1 to 7.
    package func recordFinish(moving plan: MovePlan?, manifestID id: UInt64, by author: String) async -> RegistryOutcome
    {
        let move = plan.map { DatabaseMove.oneToSeven.records($0, hasMoved: false, manifestID: id) } ?? []
        let records = move + [UpgradeGate.finish.record(manifestID: id)]
        return await awaitCallback { registry.change(records, by: author, completion: $0) }
    }

    /// Whether the change has failed to reach a node that is linked.
    package func isStillSpreading(_ outcome: RegistryOutcome) -> Bool {
        guard case .done(let pending) = outcome else { return false }
        return pending.contains { view.snapshot.links[$0] != nil }
    }

    /// Opens the gates for a cluster's first manifest, as far as no node has keys to move. A new cluster has no release
    /// to go back to, unless a node runs that. An absent node has been given up with `tribe jobs begin`.
    ///
    /// Returns once every linked node has the keys: one that saw the manifest first would take the data for old.
    package func openGates(ofNewManifest id: UInt64) async {
        var records: [(key: String, value: [UInt8]?)] = []
        for move in DatabaseMove.allCases {
            guard await moves[move]?.isClusterNew() ?? true else { break }
            records += move.records(MovePlan(), hasMoved: true, manifestID: id)
            if move == .oneToSeven, obstacles(to: .finish).older.isEmpty {
                records.append(UpgradeGate.finish.record(manifestID: id))
            }
        }
        while !records.isEmpty, !node.isDraining {
            let outcome = await awaitCallback { registry.change(records, by: "upgrade", completion: $0) }
            guard isStillSpreading(outcome) else { return }
            await loop.sleep(for: .milliseconds(100))
        }
    }

    /// Refuses the nodes that a finished upgrade leaves behind, until this node stops.
    package func enforceUpgrade() { shell?.require(version: UpgradeGate.finish.rawValue) }
}

/// The cache's part in a `DatabaseMove`. Used on the first loop.
package protocol MoveKeeping: AnyObject {
    var record: MoveRecord { get }
    /// False once the sources are known to have been empty when the node met a manifest whose move has ended.
    var mayHaveKeys: Bool { get }
    /// Call it whenever the registry or the manifest may have changed. The id is nil unless this node's manifest is
    /// that of the cluster.
    func reconcile(manifestID: UInt64?)
    /// Whether no linked node has keys to move.
    func isClusterNew() async -> Bool
    /// The keys of each source, and the memory that they would take once moved.
    func weighSources() async throws -> [DatabaseID: DurableSize]
    /// Throws a `Problem` unless all sources but `caches` can move now.
    func propose(caches: CacheSet, sizes: [DatabaseID: DurableSize]) async throws -> MovePlan
}

extension Problem {
    /// The answer of a node that has `LiveSettings.hasOldData`.
    package static let oldData = Problem(.overloaded, "This node has old data to migrate: see tribe status.")
}
