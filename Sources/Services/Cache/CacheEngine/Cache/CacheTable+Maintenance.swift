package import Cluster
import Reactor

extension CacheTable {
    private static let maintenancePartitions = 16
    private static let maintenanceMoves = 512
    private static let maintenanceUnits = 2048
    private static let maintenanceEvacuations = 256
    /// Maintenance compacts pages when more than an eighth of their space is free.
    private static let slackFraction = 8
    /// Compaction lets a size class keep some free space: this many 64ths of the space in its non-full pages.
    private static let slackAllowed = 4

    /// Removes entries past all their deadlines, resuming where the last call stopped and visiting at most `visits`
    /// slots and partitions. Returns the number removed; a high number suggests that more will follow soon.
    package mutating func expireSome(now: UInt64, visits: Int) -> Int {
        var left = visits
        var removed = 0
        while left > 0 {
            let next = sweep(from: maintenance.expiryCursor, visits: &left) { $0.mayExpire(at: $1) }
            maintenance.noteExpiryStep(to: next)
            for ref in collected {
                let record = arena.record(ref)
                if record.isGone(now) {
                    drop(ref, key(record.key), .expired, record.version)
                    removed += 1
                } else if case let first = record.fieldTimes.first, first != 0, first <= now {
                    maintenance.noteDueHash(record.key)
                }
            }
        }
        return removed
    }

    /// Like `expireSome`, but removes entries with an invalidated tag. This sweep has its own cursor, because it has to
    /// visit every partition, which would delay expiry.
    mutating func dropSomeInvalid<Tags: TagLookup & ~Copyable>(tags: borrowing Tags, visits: Int) -> Int {
        guard maintenance.resumeInvalidSweep() else { return 0 }
        var left = visits
        var removed = 0
        repeat {
            let next = sweep(from: maintenance.invalidCursor, visits: &left) { table, localPartition in
                table.partitions[localPartition].index.count > 0 && table.isOwn(localPartition)
            }
            maintenance.noteInvalidStep(to: next)
            for ref in collected where arena.record(ref).isInvalid(tags) {
                let record = arena.record(ref)
                drop(ref, key(record.key), .invalidated, record.version)
                removed += 1
            }
        } while left > 0 && maintenance.invalidCursor != .start
        return removed
    }

    /// Takes one step of an endless walk over the partitions for which `isDue` holds. Leaves the entries that it has
    /// passed in `collected`, and returns the next cursor.
    @inline(__always)
    private mutating func sweep(
        from cursor: ScanCursor, visits left: inout Int, isDue: (borrowing CacheTable, _ localPartition: Int) -> Bool
    ) -> ScanCursor {
        collected.removeAll(keepingCapacity: true)
        let localPartition = partitions.firstLocalPartition(from: cursor.partition)
        guard localPartition < partitions.count else {
            left -= 1
            return .start
        }

        let ahead = localPartition..<localPartition + min(left, partitions.count - localPartition)
        let due = ahead.first { isDue(self, $0) } ?? ahead.upperBound
        guard due == localPartition else {
            left -= due - localPartition
            return Self.cursor(after: partitions.id(at: due - 1))
        }

        let id = partitions.id(at: localPartition)
        let here = ScanCursor(partition: Int(id.rawValue), hash: cursor.partition == Int(id.rawValue) ? cursor.hash : 0)
        let next = collectRefs(from: here, .partitions(first: id, last: id), entriesMax: left, visits: &left)
        return next ?? Self.cursor(after: id)
    }

    private func mayExpire(at localPartition: Int) -> Bool {
        (partitions[localPartition].deadlines > 0
            || (maintenance.hasFieldDeadlines && partitions[localPartition].index.count > 0))
            && isOwn(localPartition)
    }

    /// Hides every entry that was written before `version`. `clear` frees their memory later, one partition at a time.
    ///
    /// - Parameter database: the database to hide, or nil for all databases that are not durable.
    package mutating func voidAll(of database: DatabaseID? = nil, before version: Version) {
        databases.noteFlush(of: database, before: version)
    }

    /// Removes the entries of a partition that were written before `version`, and remembers that with a tombstone.
    package mutating func clear(_ partition: PartitionID, of database: DatabaseID? = nil, before version: Version) {
        let localPartition = partitions.localPartition(of: partition)
        guard isOwn(localPartition) else { return }
        if let database, !partition.isDurable { return flush(database, in: partition, version: version) }
        logClear(of: partition, version: version)
        if partition.isDurable { dropAll(at: localPartition) } else { _ = clear(through: version, at: localPartition) }
    }

    mutating func logClear(of partition: PartitionID, version: Version) {
        pending.append(
            CacheChange(
                keyHash: Self.clearedHash, version: version, partition: partition, kind: .cleared,
                leavesTombstone: false))
    }

    /// Does the background work that no request triggers: continues resizing indexes, evicts while memory is over the
    /// budget, and compacts pages. Call it every few milliseconds when there is time. Returns true if work remains.
    package mutating func maintain(now: UInt64) -> Bool {
        for _ in 0..<min(Self.maintenancePartitions, partitions.count) {
            let localPartition = maintenance.takeNextPartition(of: partitions.count)
            if partitions[localPartition].index.isMoving {
                changePartition(localPartition) { $0.index.move(visits: Self.maintenanceMoves) }
            }
            maintainCopy(localPartition, visits: Self.maintenanceMoves)
        }
        if queues.unloggedBytes > 0, account.hasMoved { releaseSomeOldStructures() }
        evictor.maintain()
        charges.maybeReportFreedTrees()
        charges.noteGhosts(bytes: evictor.ghostBytes)
        account.forgetWanted(now: now)
        var units = Self.maintenanceUnits
        while units > 0, mustShed(extra: 0) {
            let spent = shed(units: units, for: 0, now: now)
            guard spent > 0 else { break }
            units -= spent
        }
        return closeUp() || units <= 0
    }

    /// Makes structures evictable that a cache has spared until the move of databases 1 to 7.
    private mutating func releaseSomeOldStructures() {
        var left = Self.maintenanceUnits
        while left > 0 {
            maintenance.releaseCursor = sweep(from: maintenance.releaseCursor, visits: &left) {
                !$0.partitions.id(at: $1).isDurable && $0.partitions[$1].neverEvicted > 0
            }
            for ref in collected { settleKeeping(key(arena.record(ref).key), ref) }
        }
    }

    /// Compacts pages when much of their space is free. Returns true if work remains.
    private mutating func closeUp() -> Bool {
        if arena.evacuating != CacheArena.noPage {
            _ = evacuate(units: Self.maintenanceEvacuations)
            return true
        }
        guard arena.freeBytes * Self.slackFraction > arena.pageCount * CacheArena.pageBytes,
            let sizeClass = arena.roomiestClass(slack: Self.slackAllowed)
        else { return false }
        _ = beginEvacuation(of: sizeClass, units: Self.maintenanceEvacuations)
        return true
    }

    private static func cursor(after partition: PartitionID) -> ScanCursor {
        let next = Int(partition.rawValue) + 1
        guard next != PartitionID.count else { return ScanCursor(partition: PartitionID.durable.lowerBound, hash: 0) }
        return next == PartitionID.durable.upperBound ? .start : ScanCursor(partition: next, hash: 0)
    }
}
