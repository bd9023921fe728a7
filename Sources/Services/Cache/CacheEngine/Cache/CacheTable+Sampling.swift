package import Cluster

extension CacheTable {
    /// The number of neighbouring entries to pick from. A random start favours entries that follow a large gap between
    /// hashes, and this many neighbours even out the bias.
    private static let sampleMax = 64
    /// The most index slots visited for one sample. An index is at least a third full, so this is more than enough for
    /// 64 entries.
    private static let sampleVisits = 2_048
    /// Sampling gives up after this many samples without a live entry.
    private static let samplesMax = 16

    /// Passes a random entry to `show`. Returns false if the samples held no live entry.
    ///
    /// It picks a partition, weighted by its number of entries. It then picks one of 64 neighbours from a random hash
    /// on, or one of all entries if there are at most 64. So the choice is uniform in tables of up to about 30,000
    /// entries (30 per partition). In larger ones, an entry's chance differs from the mean by about an eighth.
    ///
    /// - Parameter partition: the partition to pick from, or nil for any.
    package mutating func sample<Tags: TagLookup & ~Copyable>(
        of partition: PartitionID? = nil, in database: DatabaseID = .httpCache, now: UInt64, tags: borrowing Tags,
        using generator: inout some RandomNumberGenerator,
        _ show: (borrowing CacheEntry) -> Void
    ) -> Bool {
        for _ in 0..<Self.samplesMax where entries(of: database) > 0 {
            let localPartition =
                partition.map { partitions.localPartition(of: $0) } ?? drawPartition(of: database, using: &generator)
            collectSample(at: localPartition, using: &generator)
            var shown: [UInt32] = []
            for ref in collected where isShown(arena.record(ref), allowStale: false, now: now, tags: tags) {
                if arena.record(ref).database == database { shown.append(ref) }
            }
            guard let ref = shown.randomElement(using: &generator) else { continue }
            show(CacheEntry(arena.record(ref), isStale: false))
            return true
        }
        return false
    }

    /// The mean time to live in milliseconds, over a sample of a few hundred expiring entries. 0 if there are none.
    package mutating func meanTimeLeft(
        of database: DatabaseID, now: UInt64, using generator: inout some RandomNumberGenerator
    ) -> UInt64 {
        guard databases[database].expiring > 0 else { return 0 }
        let first = Int.random(in: 0..<partitions.count, using: &generator)
        var sum = UInt64(0)
        var count = UInt64(0)
        var samples = 0
        for step in 0..<partitions.count where samples < Self.samplesMax {
            let localPartition = (first + step) % partitions.count
            guard partitions[localPartition].deadlines > 0, partitions[localPartition].entries(of: database) > 0 else {
                continue
            }
            samples += 1
            collectSample(at: localPartition, using: &generator)
            for ref in collected {
                let deadline = arena.record(ref).expiresAt
                guard deadline > now, arena.record(ref).database == database else { continue }
                sum = sum + deadline - now
                count += 1
            }
        }
        return count == 0 ? 0 : sum / count
    }

    private func drawPartition(of database: DatabaseID, using generator: inout some RandomNumberGenerator) -> Int {
        var rest = Int.random(in: 0..<entries(of: database), using: &generator)
        var localPartition = 0
        while rest >= partitions[localPartition].entries(of: database) {
            rest -= partitions[localPartition].entries(of: database)
            localPartition += 1
        }
        return localPartition
    }

    private mutating func collectSample(at localPartition: Int, using generator: inout some RandomNumberGenerator) {
        collected.removeAll(keepingCapacity: true)
        let isWhole = partitions[localPartition].index.count <= Self.sampleMax
        let start = isWhole ? 0 : UInt64(UInt32.random(in: .min ... .max, using: &generator))
        collectNeighbours(at: localPartition, from: start)
        // Wrap around to the lowest hash.
        if collected.isEmpty || (!isWhole && collected.count < Self.sampleMax) {
            collectNeighbours(at: localPartition, from: 0)
        }
    }

    private mutating func collectNeighbours(at localPartition: Int, from hash: UInt64) {
        var visits = Self.sampleVisits
        _ = partitions[localPartition].index.collect(
            from: hash, into: &collected, entriesMax: Self.sampleMax, visits: &visits)
    }
}
