import Cluster
import Replication

// MARK: - Reads at copies

extension CacheInvariants {
    /// When a write is answered, each copy that would answer a read at that instant has it (cache rule: read leases).
    /// Unlike `checkReads`, this holds on a lossy or cut network too, as long as the primary takes the copy's node for
    /// alive.
    func checkCopies(
        _ number: UInt64, _ version: Version, _ machine: CacheMachine, _ primary: CacheNode, _ world: CacheWorld
    ) {
        let exchange = clients.history[Int(number) - 1]
        let (key, index) = (exchange.operation.key, localPartition(of: exchange.operation.partition))
        guard [.register, .counter].contains(CacheLayout.use(of: key)), primary.stores[index].held[key] != nil else {
            return
        }
        for other in world.machines where other !== machine {
            guard let copy = other.process?.cache, copy.wouldReadCopy(at: index, world.moment(on: other.index)),
                copy.stores[index].held[key].map({ $0.version < version }) ?? true,
                primary.core.view?.isAlive(copy.own) == true, follows(copy, primary, at: index)
            else { continue }
            explain(exchange, until: world.now, world)
            return fail(.freshCopies, world, "\(name(other.index)) answers reads without \(exchange)")
        }
    }

    /// Whether the copy has its lease from this primary, or from the one whose primary epoch it inherited. Otherwise
    /// two primaries serve on the sides of a split.
    private func follows(_ copy: CacheNode, _ primary: CacheNode, at index: Int) -> Bool {
        guard let known = copy.ask(index, { $0.record }) else { return false }
        guard known.primary != primary.own else { return true }
        guard let (from, handover) = handovers[index], handover.primary == primary.own else { return false }
        return known.primary == from && known.primaryEpoch < handover.primaryEpoch
            && primary.ask(index) { $0.record?.primaryEpoch } == handover.primaryEpoch
    }
}
