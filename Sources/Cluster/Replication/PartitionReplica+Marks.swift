import Cluster

/// Which writes were executed of late, as others tell it (Cache rule 16).
///
/// A mark that comes with its write counts at once. The others come by themselves, to who follows and to who takes
/// over, and count when what they wrote is here too: before, a request that is sent again would be told of copies that
/// do not hold it. That is when all is here that their sender holds, or the one key that a mark names.
extension PartitionReplica {
    mutating func heard(_ marks: [WriteMark], of copy: CopyID) {
        marksAhead[copy.node, default: []].append(contentsOf: marks)
        let excess = marksAhead[copy.node, default: []].count - ReplicationLimits.marksMax
        if excess > 0 { marksAhead[copy.node]?.removeFirst(excess) }
        countMarksOfPrimary()
    }

    /// All that the node holds is here.
    mutating func countMarks(of id: NodeID) {
        if let marks = marksAhead.removeValue(forKey: id) { count(marks) }
    }

    /// Entries of the node are here now, as new as it has them.
    mutating func countMarks(of id: NodeID, touching entries: [ReplicaEntry]) {
        guard let marks = marksAhead[id], !marks.isEmpty else { return }
        let keys = Set(entries.map(\.keyHash))
        count(marks.filter { keys.contains($0.touched.rawValue) })
        marksAhead[id] = marks.filter { !keys.contains($0.touched.rawValue) }
    }

    /// Those who follow get the entries by the stream, and have to know of the writes before one of them takes over.
    private mutating func count(_ marks: [WriteMark]) {
        let news = marks.filter { recent.touched(by: $0.id) == nil }
        guard !news.isEmpty else { return }
        for mark in news { recent.insert(mark, now: now) }
        let followers = writes.followers.filter(\.knowsMarks)
        guard !followers.isEmpty else { return }
        flush()
        for follower in followers { send(news, to: follower.copy.node, over: .control) }
    }

    /// What a follower has to know before it is complete: once on each link. Not with its first record, for then a node
    /// that comes back would get those of all partitions at once.
    mutating func tellMarks(to id: NodeID) {
        guard let index = writes.follower(id), !writes.followers[index].knowsMarks else { return }
        writes.followers[index].knowsMarks = true
        sendMarks(to: id, over: .control)
    }

    /// A copy that is complete holds all that its primary does.
    mutating func countMarksOfPrimary() {
        if let record, reigning == nil, record.isComplete(own) { countMarks(of: record.primary.node) }
    }

    /// Those of nodes that are no longer linked will come again, if they are wanted.
    mutating func forgetMarksAhead() {
        guard !marksAhead.isEmpty else { return }
        marksAhead = marksAhead.filter { view.peer($0.key)?.isLinked ?? false }
    }

    /// Whether something may be known here that the primary does not know: since it reigns all has come from it.
    var mayKnowMore: Bool { now < ruledSince + settings.memoryTime }

    mutating func sendMarks(to id: NodeID, over lane: LinkKind) { send(recent.all, to: id, over: lane) }

    private mutating func send(_ marks: [WriteMark], to id: NodeID, over lane: LinkKind) {
        let parts = marks.chunks(
            countMax: ReplicationLimits.marksPerMessage, bytesMax: ReplicationLimits.controlBytes
        ) { $0.byteCount }
        for marks in parts { send(.marks(marks), to: id, over: lane) }
    }
}
