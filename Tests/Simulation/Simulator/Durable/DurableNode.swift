import CacheEngine
import Cluster
import Reactor
import Replication
import TestSupport

/// One node's part in a durable database: the shipping `DurableCore`, behind an imitation of `DurableHost`.
final class DurableNode {
    /// A reply, and the length of the history that is stored once it is released.
    typealias Waiter = (reply: DurableReply, stored: Int)

    var core: DurableCore<Waiter>
    private(set) var keys: DurableKeys
    /// Requests that have arrived and not run.
    var requests: [DurableRequest] = []
    /// Replies that have left the node.
    var replies: [DurableReply] = []
    /// When to call `nextCall` at the latest.
    private(set) var tickAt: MonotonicTime = 0
    /// The length of the history that the log has confirmed. It does not depend on `DirtyKeys`, which it checks.
    private var storedLength = 0
    private let mutant: Mutant?
    /// For `Mutant.hideNewStart`: the state in the first page of this load.
    private var firstPage: DurableLogState?

    private static let tickInterval: Interval = 250

    /// The limits are so small that records span chunks, and that each run meets compactions and backlogs.
    init(_ database: DatabaseID, machine: Int, mutant: Mutant?, using random: inout SeededRandom) {
        var limits = DurableLimits()
        limits.chunkBytes = .random(in: 500...4_000, using: &random)
        (limits.tailBytesMin, limits.backlogBytesMax, limits.dropKeysMax) = (2_000, 3_000, 4)
        limits.fixedKeyBytes = 2_000
        limits.youngTailBytesMin = 3_000
        core = DurableCore(database, limits)
        keys = DurableKeys(database, machine: machine, using: &random)
        self.mutant = mutant
    }

    /// Runs the waiting requests if it may, and returns the next call to the log.
    func nextCall(at moment: Moment) -> (ticket: UInt64, request: DurableLogRequest)? {
        if tickAt <= moment.monotonic { expireKeys(at: moment) }
        requests.removeAll {
            !ForwardDeadline.allows($0.issuedAt + ForwardDeadline.changeTimeMax, now: moment.wall, hops: 1)
        }
        if core.home == .away { requests = [] }
        while core.home.isHere, core.takesRequests, !requests.isEmpty { run(requests.removeFirst(), at: moment) }
        if core.home.isHere, !requests.isEmpty { core.isWanted = true }
        defer { releaseReplies() }
        if core.phase == .idle { firstPage = nil }
        guard let call = core.nextCall(&keys.table, now: moment.monotonic) else { return nil }
        guard mutant == .checkLocally, case .check = call.request else { return call }
        core.handleLogReply(call.ticket, core.known.map { .answer($0) } ?? .refused, &keys.table, at: moment)
        return nil
    }

    func answered(_ ticket: UInt64, _ request: DurableLogRequest, _ reply: DurableLogReply, at moment: Moment) {
        let reply = tampered(reply.answer, to: request).map { .answer($0) } ?? reply
        let wasServing = core.phase == .serving
        core.handleLogReply(ticket, reply, &keys.table, at: moment)
        releaseReplies()
        if !wasServing { storedLength = keys.historyLength }
    }

    func answered(check: DurableLogRequest, _ reply: DurableLogReply) {
        core.handleCheckReply(to: check, reply)
        releaseReplies()
    }

    private func expireKeys(at moment: Moment) {
        tickAt = moment.monotonic + Self.tickInterval
        if mutant == .expireOnStandby, core.phase == .following { keys.removeExpiredUnlogged(now: moment.wall) }
        _ = keys.table.expireSome(now: moment.wall.milliseconds, visits: 16)
        recordChanges(cachedReply: nil, at: moment)
    }

    private func run(_ request: DurableRequest, at moment: Moment) {
        let id = WriteID(high: 1, low: request.id)
        switch core.recent.answer(to: id, issuedAt: request.issuedAt) {
        case .forgotten: break
        case .done(let outcome): hold(DurableReply(outcome))
        case .unknown:
            let (reply, isClean) = keys.run(request, now: moment.wall)
            let cachedReply = CachedReply(id: id, executedAt: moment.wall, outcome: reply.bytes)
            recordChanges(cachedReply: request.isWrite && mutant != .dropWriteMarks ? cachedReply : nil, at: moment)
            let isForgotten = mutant == .forgetDirtyKey && !request.isWrite && request.key == 0
            if isClean || isForgotten { holdCleanRead(reply) } else { hold(reply) }
        }
    }

    private func recordChanges(cachedReply: CachedReply?, at moment: Moment) {
        for part in keys.table.takeDurableChanges().parts {
            core.record(part.written + part.dropped, cachedReply: cachedReply, now: moment.monotonic)
        }
    }

    private func hold(_ reply: DurableReply) {
        if mutant == .replyBeforeLog {
            replies.append(reply)
        } else {
            core.holdReply((reply, keys.historyLength), bytes: 128)
        }
    }

    private func holdCleanRead(_ reply: DurableReply) {
        var reply = reply
        reply.position = storedLength
        if mutant == .skipCleanCheck { replies.append(reply) } else { core.holdCleanRead((reply, 0), bytes: 128) }
    }

    private func releaseReplies() {
        for (waiter, copies) in core.takeEnded() where copies != nil {
            replies.append(waiter.reply)
            storedLength = max(storedLength, waiter.stored)
        }
    }

    private func tampered(_ answer: DurableLogAnswer?, to request: DurableLogRequest) -> DurableLogAnswer? {
        switch (mutant, request, answer) {
        case (.trustFailedAppend, .append(let append), nil):
            var stored = core.known
            stored?.state.last = append.number
            // It notices at its next call. Otherwise it would never stop serving, which is too easy to find.
            return append.tail.isEmpty || append.number.isMultiple(of: 2) ? nil : stored
        case (.hideNewStart, .page, var page?):
            let first = firstPage ?? page.state
            (firstPage, page.state.start, page.state.sealed) = (first, first.start, first.sealed)
            return page
        case (.eraseChunkEpochs, .page, var page?):
            page.chunks = page.chunks.map { DurableChunk(number: $0.number, epoch: 0, bytes: $0.bytes) }
            return page
        default: return answer
        }
    }
}
