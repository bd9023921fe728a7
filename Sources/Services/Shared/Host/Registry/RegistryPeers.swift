package import Cluster
import Reactor

/// Keeps the registries of linked nodes in sync. A change is sent to all of them at once. Each node also compares its
/// registry with the others', on every new link and periodically, and pulls the records that it lacks. This is how a
/// change reaches nodes that were away, or are linked to only some members. Used on the first loop.
package final class RegistryPeers {
    private unowned let cluster: NodeCluster
    private unowned let registry: NodeRegistry
    /// The number of each peer's link when it was last seen. A new link triggers a comparison.
    private var compared: [NodeID: UInt64] = [:]
    private var comparing: Set<NodeID> = []
    private var finished = RegistryComparisons()
    private var timer: LoopTimer?
    /// Called once, when a comparison has finished or no other node is left to compare with.
    package var whenInformed: (() -> Void)?

    /// The time between two comparisons with all linked nodes.
    private static let interval = Interval.seconds(15)

    init(_ cluster: NodeCluster, _ registry: NodeRegistry) {
        self.cluster = cluster
        self.registry = registry
        let timer = LoopTimer(loop: cluster.loop) { [unowned self] in
            for id in linked { compare(with: id) }
        }
        timer.start(after: Self.interval, every: Self.interval)
        self.timer = timer
    }

    /// Whether a comparison with another member is in progress.
    package var isComparing: Bool { !comparing.isEmpty }

    /// See `RegistryComparisons`.
    package var isCaughtUp: Bool { holds(finished.isCaughtUp) }

    private func holds(_ rule: (_ members: Int, _ links: [NodeID: UInt64]) -> Bool) -> Bool {
        let snapshot = cluster.view.snapshot
        return rule(snapshot.members.count, snapshot.links.filter { snapshot[$0.key]?.isPresent == true })
    }

    private var linked: [NodeID] { cluster.view.snapshot.links.keys.sorted() }

    /// Members or links have changed.
    func clusterChanged() {
        let links = cluster.view.snapshot.links
        let fresh = linked.filter { compared[$0] != links[$0] }
        compared = links
        for id in fresh { compare(with: id) }
        noteCatchingUp()
    }

    /// Sends changes to all members, and calls `completion` with those that have not confirmed them.
    func broadcast(_ records: [RegistryRecord], completion: @escaping (_ pending: [NodeID]) -> Void) {
        let question = RegistryMessage.take(records)
        askAll(question, RegistryDelta.init(answer:)) { [registry] answers, missing in
            registry.mergeRecords(answers.flatMap(\.records))
            completion(missing)
        }
    }

    /// The changes before `place`, newest first, as all members together know them. `missing`: members that did not
    /// answer.
    package func gatherChanges(
        before place: ChangeLog.Place?, limit: Int,
        completion: @escaping (_ page: ChangeLog.Page, _ missing: [NodeID]) -> Void
    ) {
        let own = registry.page(before: place, limit: limit)
        let question = RegistryMessage.changes(before: place, limit: limit)
        askAll(question, ChangeLog.Page.init(answer:)) { pages, missing in
            completion(ChangeLog.merge([own] + pages, limit: limit), missing)
        }
    }

    private func askAll<Answer>(
        _ question: RegistryMessage, _ read: @escaping ([UInt8]) -> Answer?,
        completion: @escaping (_ answers: [Answer], _ missing: [NodeID]) -> Void
    ) {
        let snapshot = cluster.view.snapshot
        let others = snapshot.members.filter { $0.id != snapshot.own.id && $0.state != .left }.map(\.id)
        var answers: [Answer] = []
        var missing: [NodeID] = []
        let countdown = Countdown(from: others.count) { completion(answers, missing.sorted()) }
        for id in others {
            ask(id, question) { answer in
                if let answer = answer.flatMap(read) { answers.append(answer) } else { missing.append(id) }
                countdown.arrive()
            }
        }
    }

    /// Completes with nil if the peer does not answer, or does not understand the question.
    private func ask(_ id: NodeID, _ question: RegistryMessage, completion: @escaping ([UInt8]?) -> Void) {
        guard cluster.view.snapshot.links[id] != nil else { return completion(nil) }
        cluster.ask(id, .registry, question.bytes) { answer in
            completion(answer.flatMap { $0.isEmpty ? nil : $0 })
        }
    }

    // MARK: Comparing

    private func compare(with id: NodeID) {
        guard let link = cluster.view.snapshot.links[id], comparing.insert(id).inserted else { return }
        let end = { [self] (health: RegistryHealth?) in
            comparing.remove(id)
            if let health { finished.finish(with: id, health, over: link) }
            noteCatchingUp()
            if cluster.view.snapshot.links[id] != link { compare(with: id) }
        }

        ask(id, .digest) { [self] answer in
            guard let (digest, health) = answer.flatMap(RegistryMessage.decode(digest:)) else { return end(nil) }
            if digest == registry.digest {
                end(health)
            } else {
                pull(from: id, after: nil) { end($0 ? health : nil) }
            }
        }
    }

    /// Fetches the records after `key` that this node lacks.
    private func pull(from id: NodeID, after key: String?, _ end: @escaping (_ isWhole: Bool) -> Void) {
        ask(id, .compare(registry.range(after: key))) { [self] answer in
            guard let delta = answer.flatMap(RegistryDelta.init(answer:)) else { return end(false) }
            registry.mergeRecords(delta.records)
            guard let next = delta.next else { return end(true) }
            // Each page must advance the key, or the pull would never end.
            guard key.map({ $0.utf8.lexicographicallyPrecedes(next.utf8) }) ?? true else { return end(false) }
            pull(from: id, after: next, end)
        }
    }

    private func noteCatchingUp() {
        switch registry.health {
        case .lost: if holds(finished.replacesLostRegistry) { registry.noteCaughtUp() }
        case .new: if holds(finished.informsNewNode) { registry.noteCaughtUp() }
        case .sound: break
        }
        if finished.hasAny || cluster.view.snapshot.members.count <= 1 { whenInformed.take()?() }
    }
}

extension RegistryDelta {
    fileprivate init?(answer: [UInt8]) {
        guard let delta = try? RegistryDelta(decoding: answer.span) else { return nil }
        self = delta
    }
}

extension ChangeLog.Page {
    fileprivate init?(answer: [UInt8]) {
        guard let page = try? ChangeLog.Page(decoding: answer.span) else { return nil }
        self = page
    }
}
