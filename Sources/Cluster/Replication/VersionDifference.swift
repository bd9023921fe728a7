import Cluster

/// Which key hashes are newer on which side: what both hold of one range, laid side by side.
struct VersionDifference {
    /// What they hold up to this version is void here, and is not missed.
    var voidThrough = Version.zero
    var newerHere: [UInt64] = []
    var newerThere: [UInt64] = []

    /// Both sorted by key hash, of which each side holds one thing at most. Newer here is what the other side's
    /// `ReplicaStore.apply` takes, and nothing else: or a session would send it for ever.
    mutating func add(mine: [HeldVersion], theirs: [HeldVersion]) {
        let theirs = voidThrough == .zero ? theirs : theirs.filter { $0.version > voidThrough }
        var (left, right) = (0, 0)
        while left < mine.count, right < theirs.count {
            let (here, there) = (mine[left], theirs[right])
            if here.keyHash < there.keyHash || here.keyHash == there.keyHash && here.isNewer(than: there) {
                newerHere.append(here.keyHash)
            } else if there.keyHash < here.keyHash || there.isNewer(than: here) {
                newerThere.append(there.keyHash)
            }
            left += here.keyHash <= there.keyHash ? 1 : 0
            right += there.keyHash <= here.keyHash ? 1 : 0
        }
        newerHere += mine[left...].lazy.map(\.keyHash)
        newerThere += theirs[right...].lazy.map(\.keyHash)
    }
}

extension HeldVersion {
    /// Of one version the mark is the newer: it ends the entry.
    fileprivate func isNewer(than other: HeldVersion) -> Bool {
        version == other.version ? isMark && !other.isMark : version > other.version
    }
}
