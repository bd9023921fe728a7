import Cluster
import Reactor
import Replication
import TestSupport

// MARK: - At the end

extension CacheInvariants {
    func demandAll(_ world: CacheWorld) {
        if let roster = cluster.best, !hasSurrendered(world) {
            let order = PlacementOrder(of: roster)
            for index in partitions.indices { demandEquality(index, order, world) }
        }
        guard cluster.violation == nil else { return }
        checkIncrements(world)
        checkLosses(world)
        checkReads(world)
        checkNoWayBack(world)
        checkOrder(world)
        checkAnswers(world)
        lists.demandAll(world)
    }

    /// Adds the latest requests for a key to the trace, to help explain a failure.
    func explain(_ exchange: CacheClients.Exchange, until time: SimulatedTime, _ world: CacheWorld) {
        let place = exchange.place
        let exchanges = clients.history.filter {
            $0.place == place && $0.startedAt <= time
        }
        for exchange in exchanges.suffix(20) {
            world.trace.note(
                .news, machine: exchange.machine, at: world.now, "\(place.partition.rawValue): \(exchange)")
        }
    }

    // MARK: Reads

    /// A read sees what was acknowledged before it began; unless its nodes were split, or as many as held it failed.
    private func checkReads(_ world: CacheWorld) {
        let places = Dictionary(grouping: clients.history, by: \.place)
        for exchanges in places.values.sorted(by: { $0[0].operation.number < $1[0].operation.number })
        where ![.spare, .ending].contains(CacheLayout.use(of: exchanges[0].operation.key)) {
            let written = exchanges.filter { $0.outcome?.isWritten ?? false }
            for read in exchanges where read.operation.kind == .get {
                guard let outcome = read.outcome, !troubles.areClocksApart(at: read.endedAt!) else { continue }
                for earlier in written where earlier.endedAt! < read.startedAt && earlier.outcome!.value != nil {
                    guard earlier.outcome!.version > outcome.version, !isExcused(earlier, read) else { continue }
                    if outcome.value == nil, mayHaveEnded(earlier) { continue }
                    explain(read, until: read.endedAt!, world)
                    return fail(.freshReads, world, "\(read) does not see \(earlier)")
                }
            }
        }
    }

    /// A read gives the last confirmed value, a concurrent one, or nothing. No fault excuses anything else, except that
    /// clocks which are far apart put writes in the wrong order, and that nodes which disagree on the roster, or are
    /// only two, may both find a majority.
    private func checkNoWayBack(_ world: CacheWorld) {
        guard neverGoesBack else { return }
        var confirmed: [CacheClients.Place: [CacheClients.Exchange]] = [:]
        for write in clients.history where write.outcome?.isWritten == true && write.operation.kind != .expire {
            confirmed[write.place, default: []].append(write)
        }
        for read in clients.history where read.operation.kind == .get {
            guard CacheLayout.use(of: read.operation.key) != .counter, let value = read.outcome?.value,
                let endedAt = clients.history[Int(value) - 1].endedAt,
                let later = confirmed[read.place]?.last(where: {
                    $0.startedAt > endedAt && $0.endedAt! < read.startedAt
                }),
                !troubles.areClocksApart(at: read.endedAt!),
                !troubles.mayHaveTwoMajorities(from: endedAt, to: read.endedAt!)
            else { continue }
            explain(read, until: read.endedAt!, world)
            return fail(.noWayBack, world, "\(read) goes back behind \(later)")
        }
    }

    /// A read never sees a write that the same client sent after it, even if the key's node fails. Nor does a write.
    private func checkOrder(_ world: CacheWorld) {
        let places = Dictionary(grouping: clients.history, by: \.place)
        for exchanges in places.values.sorted(by: { $0[0].operation.number < $1[0].operation.number }) {
            checkSumsRise(exchanges, world)
            var written: [Version: CacheClients.Exchange] = [:]
            for exchange in exchanges.reversed() {
                guard let outcome = exchange.outcome else { continue }
                if outcome.isWritten { written[outcome.version] = exchange }
                guard exchange.operation.kind == .get, let later = written[outcome.version],
                    later.machine == exchange.machine, later.boot == exchange.boot
                else { continue }
                explain(later, until: later.endedAt!, world)
                return fail(.orderedReads, world, "\(exchange) sees \(later)")
            }
        }
    }

    private func checkSumsRise(_ exchanges: [CacheClients.Exchange], _ world: CacheWorld) {
        var latest: [Int: CacheClients.Exchange] = [:]
        for later in exchanges where later.operation.kind == .increment && later.operation.isPipelined {
            guard let sum = later.outcome?.value, let earlier = latest.updateValue(later, forKey: later.machine),
                earlier.boot == later.boot, earlier.outcome!.value! > sum, !isExcused(earlier, later)
            else { continue }
            explain(later, until: later.endedAt!, world)
            return fail(.orderedWrites, world, "\(later) ran before \(earlier)")
        }
    }

    /// A node that stays healthy answers every request before the client times out.
    private func checkAnswers(_ world: CacheWorld) {
        for exchange in clients.history where exchange.answer == nil {
            let machine = world.machines[exchange.machine]
            let limit = exchange.startedAt.after(
                milliseconds: (exchange.operation.patience + CacheBounds.answerMax).milliseconds)
            guard machine.boot == exchange.boot, machine.isRunning, limit < world.now else { continue }
            return fail(.answers, world, "\(exchange)")
        }
    }

    /// The owners are complete and equal, the first of them is primary, and nobody else holds anything.
    private func demandEquality(_ index: Int, _ order: PlacementOrder, _ world: CacheWorld) {
        let partition = partitions[index]
        let owners = order.rosterOwners(of: partition)
        for id in order.nodes.map(\.id) {
            let machine = ClusterLayout.machine(of: id)
            guard let cache = world.machines[machine].process?.cache, cache.replicas.count > index,
                let record = cache.replicas[index].record
            else { return fail(.equalCopies, world, "\(id) has no record of \(partition.rawValue)") }
            guard record.primary.node == owners[0], !record.isPartial,
                record.complete.map(\.node) == owners.sorted()
            else {
                return fail(
                    .equalCopies, world,
                    "\(id) has \(record.text) for \(partition.rawValue), whose owners are "
                        + owners.map(\.text).joined(separator: " "))
            }
            if owners.contains(id), !cache.replicas[index].isWhole {
                return fail(.equalCopies, world, "\(id) owns \(partition.rawValue), but is not whole")
            }
            if !owners.contains(id), !cache.stores[index].held.isEmpty {
                return fail(
                    .equalCopies, world, "\(id) holds \(cache.stores[index].held.count) of \(partition.rawValue)")
            }
        }
        // The primary's latest writes may be in flight, so accept copies that were equal at the last check.
        let wereEqual = settled[index].last.map { world.now.since($0.time) < 1_000_000 } ?? false
        if !wereEqual, !areEqual(index, on: owners, world) {
            fail(.equalCopies, world, "copies of \(partition.rawValue) differ")
        }
    }

    // MARK: Losses

    /// An acknowledged write, or a newer one, survives unless as many nodes failed as held it.
    private func checkLosses(_ world: CacheWorld) {
        var newest: [CacheClients.Place: CacheClients.Exchange] = [:]
        for written in clients.history where written.outcome?.isWritten ?? false {
            let place = written.place
            guard !mayBeLost(written), ![.spare, .list].contains(CacheLayout.use(of: place.key)) else { continue }
            if newest[place].map({ $0.outcome!.version < written.outcome!.version }) ?? true { newest[place] = written }
        }
        for written in newest.values.sorted(by: { $0.operation.number < $1.operation.number }) {
            check(written, world)
        }
    }

    private func check(_ written: CacheClients.Exchange, _ world: CacheWorld) {
        let (operation, outcome) = (written.operation, written.outcome!)
        let index = localPartition(of: operation.partition)
        let serving = world.machines.first { machine in
            guard let cache = machine.process?.cache, cache.replicas.count > index else { return false }
            return cache.replicas[index].isServing
        }
        guard let serving, let store = serving.process?.cache?.stores[index] else { return }
        guard let held = store.held[operation.key] else {
            guard outcome.value != nil, !mayHaveEnded(written) else { return }
            explain(written, until: world.now, world)
            return fail(.noLoss, world, "\(written) is lost")
        }
        if held.version < outcome.version {
            explain(written, until: world.now, world)
            fail(
                outcome.value == nil ? .noResurrection : .noLoss, world,
                "\(written) is undone by \(held.version), \(store.value(operation.key).map { "\($0)" } ?? "a mark")")
        }
    }

    /// Whether something later may have ended the key: by a delete whose tombstone is forgotten, or by its time.
    private func mayHaveEnded(_ written: CacheClients.Exchange) -> Bool {
        clients.history.contains { other in
            guard other.place == written.place,
                other.operation.kind == .delete || other.operation.time > 0, other.answer != .refused
            else { return false }
            return other.outcome.map { $0.version >= written.outcome!.version } ?? true
        }
    }

    /// Whether as many nodes died as held it, before all copies of the partition did.
    func mayBeLost(_ written: CacheClients.Exchange) -> Bool {
        // A node that the roster no longer has is alone with what it is told.
        guard cluster.best?.contains(Int(written.outcome?.version.node ?? 1) - 1) ?? true else { return true }
        var holders = written.copies
        var failed: Set<Int> = []
        guard let answeredAt = written.endedAt, !hasForgotten(written.operation.partition, since: written.startedAt)
        else { return true }
        // When two rosters conflict, one loses, and a primary that only the loser lists leaves the cluster.
        let outsiders = wasPrimaryBefore[localPartition(of: written.operation.partition)].lazy
            .filter { $0.time >= answeredAt && !(self.cluster.best?.contains($0.machine) ?? true) }.map(\.machine)
        if Set(outsiders).count >= holders { return true }
        var times = settled[localPartition(of: written.operation.partition)].drop { $0.time <= answeredAt }
        for death in deaths where death.time >= written.startedAt {
            while let time = times.first, time.time <= death.time {
                times.removeFirst()
                holders = time.holders
                failed = []
            }
            failed.insert(death.machine)
            if failed.count >= holders { return true }
        }
        return false
    }

    // MARK: Increments

    /// No two increments of a counter have one answer; unless its nodes were split, or as many as held it failed.
    private func checkIncrements(_ world: CacheWorld) {
        struct Count: Hashable {
            let place: CacheClients.Place
            let value: UInt64
        }
        var seen: [Count: CacheClients.Exchange] = [:]
        for written in clients.history where written.operation.kind == .increment {
            guard let value = written.outcome?.value else { continue }
            let place = written.place
            guard let first = seen.updateValue(written, forKey: Count(place: place, value: value)) else { continue }
            guard !isExcused(first, written) else { continue }
            explain(written, until: written.endedAt!, world)
            fail(.increments, world, "\(first) and \(written)")
        }
    }

    private func isExcused(_ first: CacheClients.Exchange, _ second: CacheClients.Exchange) -> Bool {
        let (start, end) = (min(first.startedAt, second.startedAt), max(first.endedAt!, second.endedAt!))
        let partials = partials[localPartition(of: first.operation.partition)]
        return troubles.wasSplit(from: start, to: end) || partials.contains { $0 >= start && $0 <= end }
            || first.isPartial || second.isPartial || mayBeLost(first)
    }
}
