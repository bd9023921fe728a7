import Cluster
import Reactor
import Replication
import Structures
import TestSupport

/// A mutant of the cache at work in one node: what it does to messages, records, settings and stores on their way in
/// and out. Without one, everything passes as it is.
struct CacheMutation {
    let mutant: Mutant?
    private var batchCount = 0

    init(_ mutant: Mutant?) {
        self.mutant = mutant
    }

    var forgetsStalls: Bool { mutant == .trustAfterStall }
    var mergesNoClock: Bool { mutant == .stampUnmerged }
    var leavesNoTombstones: Bool { mutant == .dropMarksEarly }
    var evictsCopies: Bool { mutant == .letCopiesEvict }
    var answersAtOnce: Bool { mutant == .answerUnheld }
    var ignoresPredecessors: Bool { mutant == .omitAfter }
    var letsChangesPass: Bool { mutant == .letChangesPass }

    var forgetsGrants: Bool { mutant == .strikeWithoutWait }

    var servesWithoutLease: Bool { mutant == .serveWithoutLease }

    var showsUnproven: Bool { mutant == .showUnproven }

    var loadsAfterCrash: Bool { mutant == .loadAfterCrash }

    func demand(_ demand: AckDemand) -> AckDemand {
        if case .second = demand, mutant == .answerAlone { .usual } else { demand }
    }

    /// Edits whose base is not here are applied to whatever is, or left out.
    func withoutLackingBases(_ message: ReplicationMessage, _ store: NaiveReplicaStore) -> ReplicationMessage {
        guard mutant == .editAnyBase || mutant == .skipLacking, case .replicate(var batch) = message.body,
            let first = batch.records.first
        else { return message }
        let entries = first.entries.compactMap { entry -> ReplicaEntry? in
            guard case .edit(let base, let bytes) = entry.content, store.version(of: base.keyHash) != base.version
            else { return entry }
            guard mutant == .editAnyBase else { return nil }
            guard store.list(base.keyHash).isTree, let held = store.version(of: base.keyHash) else { return entry }
            let content = ReplicaEntry.Content.edit(base: Journal.Base(keyHash: base.keyHash, version: held), bytes)
            return ReplicaEntry(keyHash: entry.keyHash, version: entry.version, content: content)
        }
        batch.records[0] = ReplicaRecord(entries: entries, cachedReply: first.cachedReply)
        return ReplicationMessage(
            partition: message.partition, primaryEpoch: message.primaryEpoch, body: .replicate(batch))
    }

    var settings: ReplicationSettings {
        var settings = ReplicationSettings()
        if mutant == .skipFetch || mutant == .ignoreBoots { settings.fetchTime = 0 }
        if mutant == .reignWithoutWait { settings.inheritedLeaseWait = 0 }
        return settings
    }

    func incoming(_ message: ReadLeaseMessage, at moment: Moment) -> ReadLeaseMessage {
        guard mutant == .leaseFromGrant, case .grant(let ask, let loop, let count) = message else { return message }
        return .grant(ReadLeaseMessage.Ask(loop: ask.loop, at: moment), loop: loop, loopCount: count)
    }

    /// When a forwarded request is given up, as the one who does it understands it.
    func deadline(_ deadline: WallTime, now wall: WallTime) -> WallTime {
        mutant == .forgetDeadlines ? wall + ForwardDeadline.changeTimeMax : deadline
    }

    func incoming(_ message: RecordMessage, own: CopyID) -> RecordMessage {
        guard mutant != nil, case .told(let told) = message else { return message }
        return .told(told.map { .init(partition: $0.partition, record: record($0.record, own: own)) })
    }

    /// A record from another node.
    private func record(_ record: PartitionRecord, own: CopyID) -> PartitionRecord {
        var record = record
        switch mutant {
        case .promoteIncomplete:
            if !record.complete.contains(own) {
                record.complete = (record.complete.filter { $0.node != own.node } + [own]).sorted()
            }
        case .forgetEdits: record.edit = 0
        case .ignoreBoots:
            record.complete = record.complete.map { $0.node == own.node ? own : $0 }.sorted()
            if record.primary.node == own.node { record.primary = own }
        case .forgetMissed:
            record.missed = []
            record.base = nil
        default: break
        }
        return record
    }

    /// Nil: it is never read.
    mutating func incoming(_ message: ReplicationMessage, own: CopyID) -> ReplicationMessage? {
        guard mutant != nil else { return message }
        var body = message.body
        switch message.body {
        case .record(let record): body = .record(self.record(record, own: own))
        case .replicate(var batch):
            if mutant == .acknowledgeUnapplied {
                batch.records = batch.records.map { ReplicaRecord(entries: [], cachedReply: $0.cachedReply) }
            }
            if mutant == .forgetRequests { batch.records = batch.records.map { ReplicaRecord(entries: $0.entries) } }
            if mutant == .ignoreGaps {
                batchCount += batch.records.isEmpty ? 0 : 1
                if batchCount % 10 == 9 { return nil }
                batch.isStart = true
            }
            body = .replicate(batch)
        case .cachedReplies: if mutant == .forgetRequests { return nil }
        case .compare: if mutant == .compareNothing { return nil }
        case .dismiss: if mutant == .keepForeign { return nil }
        case .acknowledge, .gap, .equal, .differs, .versions, .exchange, .exchanged, .holding, .offer, .ready,
            .outOfMemory, .pull, .part, .leaseRequest, .leaseGrant, .voteRequest, .voteResponse, .configuration,
            .configurationAck:
            break
        }
        return ReplicationMessage(partition: message.partition, primaryEpoch: message.primaryEpoch, body: body)
    }

    /// Nil: it is never sent.
    func outgoing(
        _ message: ReplicationMessage, _ pull: (keyHash: UInt64, start: Int), _ store: NaiveReplicaStore
    ) -> ReplicationMessage? {
        if mutant == .lendLiveTree, case .part(var part) = message.body, !part.bytes.isEmpty,
            pull.start < store.list(pull.keyHash).elements.count
        {
            (part.bytes, part.next) = store.list(pull.keyHash).part(from: pull.start, bytesMax: 0)
            return ReplicationMessage(
                partition: message.partition, primaryEpoch: message.primaryEpoch, body: .part(part))
        }
        return switch message.body {
        case .differs(let session) where mutant == .claimEquality:
            ReplicationMessage(
                partition: message.partition, primaryEpoch: message.primaryEpoch, body: .equal(session: session))
        default: message
        }
    }
}
