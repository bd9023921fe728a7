package import Cluster
package import Reactor
import Replication
import Web

/// The state of every node and the cluster's problems, for `/v1/cluster/status`. A pure core.
package struct ClusterStatus: Sendable {
    package let view: ClusterView
    /// The figures of the nodes that answered.
    package let figures: [NodeID: NodeFigures]
    /// Those of the node that was asked.
    var diagnostics: [Diagnostic] = []
    /// See `NodeService.holders`.
    var holders: Set<NodeID> = []
    var exposedZones: [ZoneExposure] = []
    /// When the last backup was confirmed, and how long ago that is.
    var lastBackup: (time: WallTime, age: Interval)?
    /// Members that have not been asked yet. Only a `recentStatus` has any.
    var unasked: Set<NodeID> = []

    package var missing: [NodeID] { view.snapshot.members.map(\.id).filter { figures[$0] == nil } }

    /// The nodes that the roster no longer lists, and that have not handed everything over. This may be one. So may a
    /// node that has died meanwhile, for as long as its jobs count on it.
    var departing: [NodeID] {
        let own = view.snapshot.own.id
        let others = holders.union(view.snapshot.departing.map(\.id)).subtracting([own])
        return (others.sorted() + (view.partitions.needing == 0 ? [] : [own])).filter {
            view.snapshot.roster[$0] == nil
        }
    }

    /// A nearly full node leaves durable databases to the others until it gets more memory, so waiting for it would not
    /// end. Its warning is the only sign of that in its figures.
    var moving: Int {
        guard let partitionCounts = view.partitions.partitionCounts else { return 0 }
        let declined = partitionCounts.homesOffered.filter {
            figures[$0.key]?.warnings.contains { $0.name == DiagnosticKind.keptMemoryFull.name } == true
        }
        return partitionCounts.moving - declined.values.reduce(0, +)
    }

    /// - Parameter list: its own concerns, merged with those of the health checks.
    package func write(_ list: [Concern], to json: inout JSONWriter) {
        let snapshot = view.snapshot
        let issues = issues
        json.object { json in
            json.member("status", issues.isEmpty ? "ok" : "degraded")
            json.array("issues") { json in for issue in issues { json.string(issue) } }
            if !warnings.isEmpty { json.array("warnings") { json in for text in warnings { json.string(text) } } }
            if case let notes = diagnostics.texts(.informs), !notes.isEmpty { json.member("notes", texts: notes) }
            list.write(to: &json)
            json.array("nodes") { json in for member in snapshot.members { write(member, to: &json) } }
            json.array("missing") { json in for id in missing { json.string(id.text) } }
            json.member("departing", texts: departing.map(\.text))
            json.member("moving", moving)
            if let (time, age) = lastBackup {
                json.object("lastBackup") { json in
                    json.member("at", time: time)
                    json.member("ageSeconds", Int(age.milliseconds / 1_000))
                }
            }
            json.member("generation", snapshot.roster.generation)
            json.member("rosterHash", snapshot.roster.hashText)
            json.key("epoch")
            json.integer(snapshot.placement.epoch)
        }
    }

    private func write(_ member: Member, to json: inout JSONWriter) {
        let addresses = view.addresses(of: member.id)
        json.object { json in
            json.member("id", member.id.text)
            json.member("state", member.state.word)
            json.member("http", addresses.http)
            json.member("resp", addresses.resp)
            if let zone = view.snapshot.roster[member.id]?.zone { json.member("zone", zone) }
            if let partitionCounts = view.partitions.partitionCounts {
                let share = partitionCounts.shares[member.id] ?? .init()
                json.object("partitions") { json in
                    json.member("primary", share.primaries)
                    json.member("copy", share.copies)
                    json.member("unfilled", share.unfilled)
                }
            }
            json.key("figures")
            if let figures = figures[member.id] { json.object(figures.write) } else { json.null() }
        }
    }
}
