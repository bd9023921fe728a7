package import Cluster
package import Reactor
import Replication
import Web

/// The state of every node and the cluster's problems, for `/v1/cluster/status`. A pure core.
package struct ClusterStatus {
    let view: ClusterView
    /// The figures of the nodes that answered.
    package let figures: [NodeID: NodeFigures]
    /// Those of the node that was asked.
    var findings: [Finding] = []
    /// See `NodeService.holders`.
    var holders: Set<NodeID> = []
    var exposedZones: [ZoneExposure] = []
    /// When the last backup was confirmed, and how long ago that is.
    var lastBackup: (time: WallTime, age: Interval)?

    /// Unlike issues, these do not make the cluster degraded.
    var warnings: [String] {
        figures.sorted { $0.key < $1.key }.flatMap { id, figures in figures.warnings.map { "\(id) \($0)" } }
            + (view.snapshot.members.count == 1 ? findings.texts(.hindersGrowth) : []) + differences
            + [zoneWarning].compactMap(\.self)
    }

    private var zoneWarning: String? {
        guard !exposedZones.isEmpty else { return nil }
        func count(_ number: Int, _ noun: String) -> String { "\(number) \(noun)\(number == 1 ? "" : "s")" }
        let losses = exposedZones.map { exposure in
            let costs = [
                exposure.jobPartitions > 0 ? "stop " + count(exposure.jobPartitions, "job partition") : nil,
                exposure.cachePartitions > 0 ? "empty " + count(exposure.cachePartitions, "cache partition") : nil,
            ]
            return "losing zone \(exposure.zone) would " + costs.compactMap(\.self).joined(separator: " and ")
        }
        return losses.joined(separator: "; ") + ": use three zones of equal size, and keep at least the default copies"
    }

    /// Describes where the nodes' hashes and versions differ, which is normal during an upgrade or a rotation.
    private var differences: [String] {
        var texts = NodeFigures.Compared.allCases.compactMap { kind in
            let camps = nodes { $0.hashes[kind] }.values.sorted()
            guard camps.count > 1 else { return String?.none }
            let keys = kind == .settings ? differingSettings.joined(separator: ", ") : ""
            return "nodes have different \(kind.noun): " + camps.joined(separator: " against ")
                + (keys.isEmpty ? "" : ", in \(keys)")
        }
        func numbers(_ version: String) -> [Int] { version.split { !$0.isNumber }.compactMap { Int($0) } }
        let releases = nodes(by: \.version).sorted { numbers($0.key).lexicographicallyPrecedes(numbers($1.key)) }
        for (version, ids) in releases.dropLast() { texts.append("versions differ: \(version) still runs on \(ids)") }
        return texts
    }

    private var differingSettings: [String] {
        let all = figures.values.map(\.settingHashes).filter { !$0.isEmpty }
        return Set(all.flatMap(\.keys)).filter { key in Set(all.map { $0[key] }).count > 1 }.sorted()
    }

    /// For each value, the nodes that have it: `n1, n2`.
    private func nodes(by value: (NodeFigures) -> String?) -> [String: String] {
        let pairs = figures.compactMapValues(value).sorted { $0.key < $1.key }.map { ($0.value, $0.key.text) }
        return Dictionary(pairs) { "\($0), \($1)" }
    }

    var missing: [NodeID] { view.snapshot.members.map(\.id).filter { figures[$0] == nil } }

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
    /// end. Its warning is the only sign of that which 0.8.0 sends.
    private var moving: Int {
        guard let census = view.partitions.census else { return 0 }
        let declined = census.homesOffered.filter {
            figures[$0.key]?.warnings.contains(where: Trouble.keptMemoryFull.matches) == true
        }
        return census.moving - declined.values.reduce(0, +)
    }

    /// Rewords readiness reasons for people. The reasons themselves must not change, because programs read them.
    private static func explain(_ reasons: [String]) -> String {
        let phrases = [
            "serving draining": "it is stopping or was drained", "joined joining": "it is still looking for the others",
            "cache filling": "it is still copying the cache",
        ]
        return reasons.map { phrases[$0] ?? String($0.trimmingPrefix("joined ")) }.joined(separator: ", ")
    }

    /// The cluster's health problems, one per element.
    var issues: [String] {
        let snapshot = view.snapshot
        var issues: [String] = []
        for member in snapshot.members {
            let id = member.id
            if member.state != .alive { issues.append("\(id) \(member.state.phrase)") }
            guard let figures = figures[id] else {
                if member.state == .alive { issues.append("\(id) did not answer") }
                continue
            }
            if !figures.isReady { issues.append("\(id) is not ready (\(Self.explain(figures.reasons)))") }
            issues += figures.issues.map { "\(id) \($0)" }
            if figures.rosterHash != snapshot.roster.hashText {
                issues.append("\(id) has another roster, of generation \(figures.generation)")
            }
        }

        if moving == 1 { issues.append("1 partition is not yet where it belongs") }
        if moving > 1 { issues.append("\(moving) partitions are not yet where they belong") }
        // Each node's figures have its missing links.
        return issues + findings.texts(.degradesCluster) + snapshot.conditions.filter { $0.0 != .unlinked }.map(\.1)
    }

    package func write(to json: inout JSONWriter) {
        let snapshot = view.snapshot
        let issues = issues
        json.object { json in
            json.member("status", issues.isEmpty ? "ok" : "degraded")
            json.array("issues") { json in for issue in issues { json.string(issue) } }
            if !warnings.isEmpty { json.array("warnings") { json in for text in warnings { json.string(text) } } }
            if case let notes = findings.texts(.informs), !notes.isEmpty { json.member("notes", texts: notes) }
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
            if let census = view.partitions.census {
                let share = census.shares[member.id] ?? .init()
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
