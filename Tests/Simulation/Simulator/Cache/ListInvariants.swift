import Cluster
import Replication

/// Follows the descent of every version of every list.
///
/// The newest version of a list replaces all others whole. So an acknowledged change survives exactly if every newer
/// version descends from it, and that is checked whenever a change is made or acknowledged.
final class ListInvariants {
    typealias CacheWorld = World<ClusterProcess>

    private struct Change {
        let made: ListVersion
        let operation: UInt64
        let hearsMajority: Bool
    }

    private struct History {
        var changes: [Version: Change] = [:]
        /// The last few changes: an older one cannot be newer than one that is still to be acknowledged.
        var recent: [Version] = []
        var acknowledged: (version: Version, copies: Int)?
        var newestDelete = Version.zero
        /// When a death left the acknowledged version on fewer than two nodes.
        var weakenedAt: SimulatedTime?
    }

    private unowned let cache: CacheInvariants
    private var histories: [CacheClients.Place: History] = [:]
    /// The lists that an operation changed when it ran last.
    private var made: [UInt64: [ListVersion]] = [:]
    private static let recentMax = 64

    init(_ cache: CacheInvariants) { self.cache = cache }

    private func place(_ key: UInt64, of operation: UInt64) -> CacheClients.Place {
        CacheClients.Place(partition: cache.clients.history[Int(operation) - 1].operation.partition, key: key)
    }

    func changed(_ operation: UInt64, _ versions: [ListVersion], hearsMajority: Bool, _ world: CacheWorld) {
        made[operation] = versions
        for made in versions {
            let place = place(made.key, of: operation)
            var history = histories.removeValue(forKey: place) ?? History()
            let change = Change(made: made, operation: operation, hearsMajority: hearsMajority)
            history.changes[made.version] = change
            history.recent = history.recent.suffix(Self.recentMax) + [made.version]
            check(change, in: &history, place, world)
            if case .drop = made.content { history.newestDelete = max(history.newestDelete, made.version) }
            histories[place] = history
        }
    }

    func acknowledged(_ operation: UInt64, _ version: Version, copies: Int, _ world: CacheWorld) {
        for made in made[operation] ?? [] where made.version == version {
            let place = place(made.key, of: operation)
            guard var history = histories.removeValue(forKey: place) else { continue }
            if version > history.acknowledged?.version ?? .zero {
                (history.acknowledged, history.weakenedAt) = ((version, copies), nil)
                for other in history.recent { check(history.changes[other]!, in: &history, place, world) }
            }
            histories[place] = history
        }
    }

    private func check(_ change: Change, in history: inout History, _ place: CacheClients.Place, _ world: CacheWorld) {
        guard let (version, copies) = history.acknowledged, change.made.version > version,
            !descends(change.made.version, from: version, history)
        else { return }
        history.acknowledged = nil
        guard copies > 1, !isExcused(change, version, history, place, world) else { return }
        let lost = cache.clients.history[Int(history.changes[version]!.operation) - 1]
        guard !cache.hasForgotten(place.partition, since: lost.startedAt) else { return }
        cache.explain(lost, until: world.now, world)
        cache.fail(
            .keptElements, world,
            "#\(change.operation) makes \(change.made.version) from \(change.made.parent ?? .zero), without \(lost)")
    }

    private func descends(_ version: Version, from ancestor: Version, _ history: History) -> Bool {
        var version = version
        while version > ancestor {
            // The tombstone of a deleted list is forgotten after a while.
            guard let parent = history.changes[version]?.made.parent else { return history.newestDelete >= ancestor }
            guard parent < version else { return false }
            version = parent
        }
        return version == ancestor
    }

    /// The losses in cache-reference.md: a second node was out, or clocks were too far apart to order writes.
    private func isExcused(
        _ change: Change, _ version: Version, _ history: History, _ place: CacheClients.Place, _ world: CacheWorld
    ) -> Bool {
        // A primary that began while the last holder was away stays ignorant after that holder has made new copies.
        let settledAt = cache.settled[cache.localPartition(of: place.partition)].last?.time
        if let weakenedAt = history.weakenedAt, settledAt.map({ $0 <= weakenedAt }) ?? true { return true }
        // A simulated node that is removed gets no time to hand over what it holds, so it counts as failed.
        let roster = cache.cluster.watches[Int(change.made.version.node) - 1].roster
        let holders = holders(of: version, history, place, world).count { roster?.contains($0) ?? true }
        let size = world.machines.map { $0.process?.cache?.core.view?.order.nodes.count ?? 0 }.max() ?? 0
        return holders < 2 || size < 3 || size >= 5 && change.hearsMajority || cache.hasSurrendered(world)
            || cache.troubles.areClocksApart(at: world.now)
    }

    private func holders(
        of version: Version, _ history: History, _ place: CacheClients.Place, _ world: CacheWorld
    ) -> [Int] {
        world.machines.filter { machine in
            let held = machine.process?.cache?.stores[cache.localPartition(of: place.partition)].version(of: place.key)
            return held.map { descends($0, from: version, history) } ?? false
        }.map(\.index)
    }

    func ended(_ machine: Int, _ world: CacheWorld) {
        for (place, history) in histories {
            guard let version = history.acknowledged?.version,
                holders(of: version, history, place, world).count(where: { $0 != machine }) < 2
            else { continue }
            histories[place]?.weakenedAt = world.now
        }
    }

    /// Every node's list is what the primary made under that version.
    func checkContents(_ world: CacheWorld) {
        for machine in world.machines {
            for (partition, store) in zip(cache.partitions, machine.process?.cache?.stores ?? []) {
                for key in CacheLayout.lists {
                    guard let version = store.version(of: key), store.held[key]?.isTombstone == false,
                        let change = histories[CacheClients.Place(partition: partition, key: key)]?.changes[version],
                        change.made.content != store.held[key]?.content
                    else { continue }
                    cache.fail(
                        .equalLists, world,
                        "\(cache.name(machine.index)) holds \(store.list(key)) as \(version)")
                }
            }
        }
    }

    /// After healing, the primary has the last acknowledged change of each list, unless as many nodes died as held it.
    func demandAll(_ world: CacheWorld) {
        for (index, partition) in cache.partitions.enumerated() {
            let nodes = world.machines.compactMap { $0.process?.cache }.filter { $0.replicas.count > index }
            guard let store = nodes.first(where: { $0.replicas[index].isServing })?.stores[index] else { continue }
            for key in CacheLayout.lists {
                guard let history = histories[CacheClients.Place(partition: partition, key: key)],
                    let version = history.acknowledged?.version, history.newestDelete < version,
                    store.version(of: key) ?? .zero < version
                else { continue }
                let lost = cache.clients.history[Int(history.changes[version]!.operation) - 1]
                if !cache.mayBeLost(lost) { cache.fail(.keptElements, world, "\(lost) is lost") }
            }
        }
        let late = cache.clients.history.filter { $0.operation.isOnList }.suffix(10)
        if !late.isEmpty, !late.contains(where: { $0.outcome?.isWritten ?? false }) {
            cache.fail(.listsGoOn, world, "none of the last changes was made: \(late.last!)")
        }
    }
}
