import Cluster
import Reactor

/// Cached replies from other nodes: the outcomes of recent writes, which answer retries (cache rule: retries).
///
/// A cached reply that arrives with its write counts immediately. Other cached replies are sent separately, to
/// followers and to new primaries, and wait in `cachedRepliesAhead` until their writes have arrived too. Otherwise a
/// retry would be told of copies that do not hold the write. A write has arrived once this node has all of the sender's
/// contents, or the one key that the cached reply names.
extension PartitionReplica {
    mutating func handleCachedReplies(_ cachedReplies: [CachedReply], of copy: CopyID) {
        cachedRepliesAhead[copy.node, default: []].append(contentsOf: cachedReplies)
        let excess = cachedRepliesAhead[copy.node, default: []].count - ReplicationLimits.cachedRepliesMax
        if excess > 0 { cachedRepliesAhead[copy.node]?.removeFirst(excess) }
        countCachedRepliesOfPrimary()
    }

    /// Accepts all cached replies from a node. Call this once all of that node's contents are here.
    mutating func countCachedReplies(of id: NodeID) {
        if let cachedReplies = cachedRepliesAhead.removeValue(forKey: id) { count(cachedReplies) }
    }

    /// Accepts a node's cached replies for the keys of `entries`, which are now at least as new here as on that node.
    mutating func countCachedReplies(of id: NodeID, touching entries: [ReplicaEntry]) {
        guard let cachedReplies = cachedRepliesAhead[id], !cachedReplies.isEmpty else { return }
        let keys = Set(entries.map(\.keyHash))
        count(cachedReplies.filter { keys.contains($0.touched.rawValue) })
        cachedRepliesAhead[id] = cachedReplies.filter { !keys.contains($0.touched.rawValue) }
    }

    /// Remembers new cached replies and passes them on. Followers get the entries through the stream, but also need the
    /// cached replies in case one of them takes over.
    private mutating func count(_ cachedReplies: [CachedReply]) {
        let news = cachedReplies.filter { recent.touched(by: $0.id) == nil }
        guard !news.isEmpty else { return }
        for cachedReply in news { recent.insert(cachedReply, now: now) }
        let followers = writes.followers.filter(\.knowsCachedReplies)
        guard !followers.isEmpty else { return }
        flush()
        for follower in followers { send(news, to: follower.copy.node, over: .control) }
    }

    /// Sends a follower the recent cached replies, once per stream; it needs them before it becomes complete. They do
    /// not go with the first record, because a returning node would then get the cached replies of all partitions at
    /// once.
    mutating func sendCachedRepliesOnce(to id: NodeID) {
        guard let index = writes.follower(id), !writes.followers[index].knowsCachedReplies else { return }
        writes.followers[index].knowsCachedReplies = true
        sendCachedReplies(to: id, over: .control)
    }

    /// A complete copy has all of its primary's contents, so the primary's cached replies count.
    mutating func countCachedRepliesOfPrimary() {
        if let record, primaryState == nil, record.isComplete(own) { countCachedReplies(of: record.primary.node) }
    }

    /// Drops the waiting cached replies of nodes that are no longer linked. They are sent again if they are needed.
    mutating func forgetCachedRepliesAhead() {
        guard !cachedRepliesAhead.isEmpty else { return }
        cachedRepliesAhead = cachedRepliesAhead.filter { view.peer($0.key)?.isLinked ?? false }
    }

    /// Whether this node may have cached replies that the primary lacks. Only cached replies from before the last
    /// change of primary can be such, and they expire after `memoryTime`.
    var mayKnowMore: Bool { now < known.ruledSince + settings.memoryTime }

    mutating func sendCachedReplies(to id: NodeID, over kind: LinkKind) { send(recent.all, to: id, over: kind) }

    private mutating func send(_ cachedReplies: [CachedReply], to id: NodeID, over kind: LinkKind) {
        let parts = cachedReplies.chunks(
            countMax: ReplicationLimits.cachedRepliesPerMessage, bytesMax: ReplicationLimits.controlBytes
        ) { $0.byteCount }
        for cachedReplies in parts { send(.cachedReplies(cachedReplies), to: id, over: kind) }
    }
}
