import Cluster
import Reactor

/// Write receipts from other nodes: the outcomes of recent writes, which answer retries (cache rule: retries).
///
/// A receipt that arrives with its write counts immediately. Other receipts are sent separately, to followers and to
/// new primaries, and wait in `receiptsAhead` until their writes have arrived too. Otherwise a retry would be told of
/// copies that do not hold the write. A write has arrived once this node has all of the sender's contents, or the one
/// key that the receipt names.
extension PartitionReplica {
    mutating func handleReceipts(_ receipts: [WriteReceipt], of copy: CopyID) {
        receiptsAhead[copy.node, default: []].append(contentsOf: receipts)
        let excess = receiptsAhead[copy.node, default: []].count - ReplicationLimits.receiptsMax
        if excess > 0 { receiptsAhead[copy.node]?.removeFirst(excess) }
        countReceiptsOfPrimary()
    }

    /// Accepts all receipts from a node. Call this once all of that node's contents are here.
    mutating func countReceipts(of id: NodeID) {
        if let receipts = receiptsAhead.removeValue(forKey: id) { count(receipts) }
    }

    /// Accepts a node's receipts for the keys of `entries`, which are now at least as new here as on that node.
    mutating func countReceipts(of id: NodeID, touching entries: [ReplicaEntry]) {
        guard let receipts = receiptsAhead[id], !receipts.isEmpty else { return }
        let keys = Set(entries.map(\.keyHash))
        count(receipts.filter { keys.contains($0.touched.rawValue) })
        receiptsAhead[id] = receipts.filter { !keys.contains($0.touched.rawValue) }
    }

    /// Remembers new receipts and passes them on. Followers get the entries through the stream, but also need the
    /// receipts in case one of them takes over.
    private mutating func count(_ receipts: [WriteReceipt]) {
        let news = receipts.filter { recent.touched(by: $0.id) == nil }
        guard !news.isEmpty else { return }
        for receipt in news { recent.insert(receipt, now: now) }
        let followers = writes.followers.filter(\.knowsReceipts)
        guard !followers.isEmpty else { return }
        flush()
        for follower in followers { send(news, to: follower.copy.node, over: .control) }
    }

    /// Sends a follower the recent receipts, once per stream; it needs them before it becomes complete. They do not go
    /// with the first record, because a returning node would then get the receipts of all partitions at once.
    mutating func sendReceiptsOnce(to id: NodeID) {
        guard let index = writes.follower(id), !writes.followers[index].knowsReceipts else { return }
        writes.followers[index].knowsReceipts = true
        sendReceipts(to: id, over: .control)
    }

    /// A complete copy has all of its primary's contents, so the primary's receipts count.
    mutating func countReceiptsOfPrimary() {
        if let record, reigning == nil, record.isComplete(own) { countReceipts(of: record.primary.node) }
    }

    /// Drops the waiting receipts of nodes that are no longer linked. They are sent again if they are needed.
    mutating func forgetReceiptsAhead() {
        guard !receiptsAhead.isEmpty else { return }
        receiptsAhead = receiptsAhead.filter { view.peer($0.key)?.isLinked ?? false }
    }

    /// Whether this node may have receipts that the primary lacks. Only receipts from before the last change of primary
    /// can be such, and they expire after `memoryTime`.
    var mayKnowMore: Bool { now < known.ruledSince + settings.memoryTime }

    mutating func sendReceipts(to id: NodeID, over kind: LinkKind) { send(recent.all, to: id, over: kind) }

    private mutating func send(_ receipts: [WriteReceipt], to id: NodeID, over kind: LinkKind) {
        let parts = receipts.chunks(
            countMax: ReplicationLimits.receiptsPerMessage, bytesMax: ReplicationLimits.controlBytes
        ) { $0.byteCount }
        for receipts in parts { send(.receipts(receipts), to: id, over: kind) }
    }
}
