import Cluster

/// Compares the versions that two copies hold in a range of key hashes, and lists those that are newer on each side.
struct VersionDifference {
    /// A `clear` has voided everything up to this version here, so the other side's versions up to it are ignored.
    var voidThrough = Version.zero
    var newerHere: [UInt64] = []
    var newerThere: [UInt64] = []

    /// Both lists are sorted by key hash and hold each hash at most once. `newerHere` must list exactly the entries
    /// that the other side's `ReplicaStore.apply` accepts, or a session would resend them forever.
    mutating func add(mine: [HeldVersion], theirs: [HeldVersion]) {
        let theirs = voidThrough == .zero ? theirs : theirs.filter { $0.version > voidThrough }
        var left = 0
        var right = 0
        while left < mine.count, right < theirs.count {
            let here = mine[left]
            let there = theirs[right]
            if here.keyHash < there.keyHash || (here.keyHash == there.keyHash && here.isNewer(than: there)) {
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
    /// At the same version the tombstone is newer, because it ends the entry.
    fileprivate func isNewer(than other: HeldVersion) -> Bool {
        version == other.version ? isTombstone && !other.isTombstone : version > other.version
    }
}
