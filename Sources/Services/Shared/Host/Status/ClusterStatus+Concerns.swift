import Cluster

// The concerns that the nodes report. The status' `issues` and `warnings` are texts of the same concerns.
extension ClusterStatus {
    package var concerns: [Concern] {
        issueConcerns + warningConcerns + concerns(.informs) + unknowns
    }

    var issues: [String] { issueConcerns.map(\.text) }

    /// Unlike issues, these do not make the cluster degraded.
    var warnings: [String] { warningConcerns.map(\.text) }

    private func concerns(_ effect: DiagnosticKind.Effect) -> [Concern] {
        diagnostics.filter { $0.effect == effect }.map { Concern($0.text, of: $0.kind, effect) }
    }

    private var unknowns: [Concern] {
        guard !unasked.isEmpty else { return [] }
        let names = unasked.sorted().map(\.text).joined(separator: ", ")
        return [Concern(.unknown, "the warnings of \(names) are not known yet", remedy: "wait a second")]
    }
}

// MARK: - Issues

extension ClusterStatus {
    private var issueConcerns: [Concern] {
        var issues = view.snapshot.members.flatMap(issues(of:))
        if moving > 0 {
            let text =
                moving == 1
                ? "1 partition is not yet where it belongs" : "\(moving) partitions are not yet where they belong"
            issues.append(Self.issue(text, "wait. If it lasts, check the nodes that `tribe partitions --moving` names"))
        }
        // Each node's figures have its missing links.
        let conditions = view.snapshot.conditions.filter { $0.0 != .unlinked }.map { Concern($0, $1) }
        return issues + concerns(.degradesCluster) + conditions
    }

    private func issues(of member: Member) -> [Concern] {
        let id = member.id
        var issues = absence(of: member).map { [$0] } ?? []
        guard let figures = figures[id] else { return issues }
        if !figures.isReady {
            let remedy = figures.isLeaving ? "if it should stay, run `tribe undrain \(id)`" : "wait, or read its log"
            issues.append(Self.issue("\(id) is not ready (\(Self.explain(figures.reasons)))", remedy))
        }
        issues += figures.issues.map { issue in
            let text = "\(id) \(issue.text)"
            let condition = ClusterCondition(rawValue: issue.name)
            return condition.map { Concern($0, text) } ?? Concern(text, of: issue.kind, .degradesNode)
        }
        if figures.rosterHash != view.snapshot.roster.hashText {
            let text = "\(id) has another roster, of generation \(figures.generation)"
            issues.append(Self.issue(text, "if it lasts, check that node's disk, to which it must save the new one"))
        }
        return issues
    }

    private func absence(of member: Member) -> Concern? {
        let id = member.id
        let text = "\(id) \(member.state.phrase)"
        // Removing nodes from a cluster that has lost its majority would keep the jobs waiting for them.
        let isMajorityLost = view.snapshot.members.count(where: \.isPresent) * 2 <= view.snapshot.members.count
        let restart =
            "start it again, or check its log and the network if it is running. If it is gone for good, "
            + (isMajorityLost
                ? "read docs/job-store.md#when-most-replicas-are-lost before you remove it"
                : "remove it (docs/nodes.md#remove-a-node)")
        var concern: Concern
        switch member.state {
        case .alive:
            guard figures[id] == nil, !unasked.contains(id) else { return nil }
            concern = Self.issue("\(id) did not answer", "check its CPU use, its swapping and its network")
        case .suspect: concern = Self.issue(text, "wait: it answers again, or others take over its keys")
        case .left: concern = Self.issue(text, restart)
        case .unreachable: concern = Concern(.critical, text, remedy: restart, degrades: true)
        }
        concern.subject = id.text
        concern.topics = [.absence(node: id.text)]
        return concern
    }

    private static func issue(_ text: String, _ remedy: String) -> Concern {
        Concern(.warning, text, remedy: remedy, degrades: true)
    }

    /// Rewords readiness reasons for people. The reasons themselves must not change, because programs read them.
    private static func explain(_ reasons: [String]) -> String {
        let phrases = [
            "serving draining": "it is stopping or was drained", "joined joining": "it is still looking for the others",
            "cache filling": "it is still copying the cache", "data migrating": "it has old data",
        ]
        return reasons.map { phrases[$0] ?? String($0.trimmingPrefix("joined ")) }.joined(separator: ", ")
    }
}

extension Concern {
    fileprivate init(_ condition: ClusterCondition, _ text: String) {
        let remedy =
            switch condition {
            case .clockAhead, .clockAstray: "fix time synchronisation (NTP). No restart is needed"
            case .isolated: "see docs/troubleshooting.md#a-node-finds-no-other"
            case .rosterConflict: "give the right list of nodes a higher generation, and run `tribe reload`"
            case .rosterStaleChange: "raise the generation in cluster.json, and run `tribe reload`"
            case .rosterNotSaved: "free disk space, or repair the disk"
            case .rosterWithoutNode: "stop this node once it has handed over, or put it back into cluster.json"
            case .uidConflict: "stop the copy. The original rejoins by itself"
            case .unlinked: "follow the cause that it names, usually a firewall"
            case .versionRefused: "upgrade the older node"
            }
        self.init(.warning, text, remedy: remedy, degrades: true)
        topics = [.condition(condition.rawValue)]
    }
}

// MARK: - Warnings

extension ClusterStatus {
    private var warningConcerns: [Concern] {
        let ofNodes = figures.sorted { $0.key < $1.key }.flatMap { id, figures in
            figures.warnings.map { Concern("\(id) \($0.text)", of: $0.kind, .warns) }
        }
        return ofNodes + (view.snapshot.members.count == 1 ? concerns(.hindersGrowth) : []) + differences + zoneWarnings
    }

    private var zoneWarnings: [Concern] {
        guard !exposedZones.isEmpty else { return [] }
        func count(_ number: Int, _ noun: String) -> String { "\(number) \(noun)\(number == 1 ? "" : "s")" }
        let losses = exposedZones.map { exposure in
            let costs = [
                exposure.jobPartitions > 0 ? "stop " + count(exposure.jobPartitions, "job partition") : nil,
                exposure.cachePartitions > 0 ? "empty " + count(exposure.cachePartitions, "cache partition") : nil,
            ]
            return "losing zone \(exposure.zone) would " + costs.compactMap(\.self).joined(separator: " and ")
        }
        let advice = ": use three zones of equal size, and keep at least the default replicas"
        return [Concern(.warning, losses.joined(separator: "; ") + advice, remedy: "see docs/nodes.md#zones")]
    }

    /// Describes where the nodes' hashes and versions differ, which is normal during an upgrade or a rotation.
    private var differences: [Concern] {
        let texts = NodeFigures.Compared.allCases.compactMap { kind in
            let camps = nodes { $0.hashes[kind] }.values.sorted()
            guard camps.count > 1 else { return String?.none }
            let keys = kind == .settings ? differingSettings.joined(separator: ", ") : ""
            return "nodes have different \(kind.noun): " + camps.joined(separator: " against ")
                + (keys.isEmpty ? "" : ", in \(keys)")
        }
        func numbers(_ version: String) -> [Int] { version.split { !$0.isNumber }.compactMap { Int($0) } }
        let releases = nodes(by: \.version).sorted { numbers($0.key).lexicographicallyPrecedes(numbers($1.key)) }
        let older = releases.dropLast().map { version, ids in "versions differ: \(version) still runs on \(ids)" }
        return texts.map { Concern(.warning, $0, remedy: "give all nodes the same, and run `tribe reload` on each") }
            + older.map { Concern(.warning, $0, remedy: "upgrade those nodes, one at a time") }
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
}
