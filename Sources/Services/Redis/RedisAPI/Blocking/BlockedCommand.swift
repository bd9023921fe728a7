import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

/// Runs a blocking command on its client's loop, by retrying the plain command whenever a wait reports a ready key.
///
/// Only a try takes anything, so waits can be dropped at any time. The command ends only between tries, and starts none
/// for a client that has gone: otherwise an element on its way would be lost.
///
/// In a cluster the keys may be in several partitions. A pop then surveys them all and tries the first key that exists,
/// and a read of streams tries each stream. Commands that do not block come here for that alone.
final class BlockedCommand: @unchecked Sendable {
    // Only the connection's loop touches it; other loops carry the reference back.

    private enum State {
        case trying
        /// Waits for the answers to a survey, or for `timerAt`.
        case surveying
        case waiting
        /// A try has failed for a passing reason. The command starts over at `timerAt`.
        case resting
        case finished
    }

    /// The keys of one partition.
    private struct Share {
        let partition: PartitionID
        let id: UInt64
        /// Positions among the keys of the call.
        var keys: [Int] = []
        /// A request is under way.
        var isAsking = false
        /// The earliest time at which the partition may be asked again.
        var askAt = MonotonicTime.zero
        /// The key that the partition reported as ready, until it is tried.
        var ready: Int?
    }

    private let command: Command
    /// The command's words, bound to its database.
    private var list: ArgumentList
    private let database: DatabaseID
    private var call: BlockingCall
    private let executor: CommandExecutor
    private let waits: LoopWaits
    /// Nil if the command does not block.
    private var client: RESPConnection?
    private let requestContext: RequestContext
    private let completion: @Sendable (Reply) -> Void
    private var state = State.trying
    private var shares: [Share] = []
    private var since: UInt64
    private var deadline: MonotonicTime
    private var timerAt = MonotonicTime.never
    private var timer: LoopTimer?
    /// The reply if the command was told to end and a try under way finds nothing.
    private var interruption: Reply?
    /// A primary has answered the latest try or wait, so a null is no guess.
    private var hasReachedPrimary = false
    private var surveyCount = 0
    private var willGoOn = false
    /// The command is still unanswered after its first try.
    private(set) var isBlocked = false

    /// The delay before a refused try is repeated, and between the requests of a client that has to poll.
    private static let restTime = Interval.milliseconds(50)
    /// How long a silent partition holds up the keys of the others.
    private static let surveyTime = Interval.milliseconds(500)
    /// A non-blocking pop gives up after losing the race for an element this many times.
    private static let surveysMax = 16

    init(
        _ bound: QueuedCommand, _ call: BlockingCall, client: RESPConnection?, executor: CommandExecutor,
        under requestContext: RequestContext = .unlimited, completion: @escaping @Sendable (Reply) -> Void
    ) {
        command = bound.command
        list = bound.list
        database = bound.database
        self.call = call
        self.client = client
        self.executor = executor
        self.requestContext = requestContext
        self.completion = completion
        since = executor.loop.now.milliseconds
        // The loop's clock is rounded down, and a timeout must not end early.
        deadline = call.timeout.flatMap { $0 > 0 ? executor.loop.monotonicNow + .milliseconds($0 + 1) : nil } ?? .never
        waits = LoopRedis.of(executor.loop).waits

        let arguments = bound.list.arguments
        var indexes: [PartitionID: Int] = [:]
        for (key, index) in call.indexes.enumerated() {
            let partition = executor.shard.partition(of: arguments[index])
            let share = indexes[partition] ?? shares.count
            if share == shares.count {
                if call.indexes.count > 1 { indexes[partition] = share }
                shares.append(Share(partition: partition, id: waits.makeID()))
            }
            shares[share].keys.append(key)
        }
    }

    private var now: MonotonicTime { executor.loop.monotonicNow }

    /// Calls the completion once on this loop, possibly before returning.
    func start() {
        state = .trying
        let unresolved = client == nil ? [] : call.unresolvedKeys
        guard unresolved.isEmpty else { return resolveLastIDs(unresolved) }
        guard shares.count > 1, executor.hasOthers else { return attempt(list) }
        if call.readsStreams { attemptEachKey() } else { survey() }
    }

    /// Ends the command with `reply`, unless a try that is under way finds something.
    func interrupt(with reply: Reply) {
        executor.loop.assertInLoop()
        interruption = interruption ?? reply
        if state != .trying { finish(reply) }
    }

    /// A null says that no element came. A node that is cut off cannot know that, and its worker would look idle.
    private func timeOut() {
        let mayGuess = LoopParts.of(executor.loop).cluster.view.hasAliveMajority
        finish(hasReachedPrimary || mayGuess ? .nullArray : .error(.noPrimary))
    }

    private func finish(_ reply: Reply) {
        executor.loop.assertInLoop()
        guard state != .finished else { return }
        stopWaiting()
        completion(reply)
    }

    private func stopWaiting() {
        state = .finished
        isBlocked = false
        timer?.close()
        timer = nil
        for share in shares where client != nil && (share.isAsking || share.ready != nil) {
            waits.send(request(.withdraw, share), to: share.partition) { _ in }
        }
        client = nil
    }
}

// MARK: - Tries

extension BlockedCommand {
    private func attempt(_ words: ArgumentList) {
        state = .trying
        executor.runKeyed(command, words, under: requestContext) { [self] in handleAttemptReply($0) }
    }

    private func attemptEachKey() {
        let list = list
        let parts = (0..<call.indexes.count).map { call.words(forKey: $0, of: list.arguments) }
        executor.runEach(command, parts, under: requestContext) { [self] in
            handleAttemptReply(BlockingCall.join($0, keepsResults: !isRead))
        }
    }

    private var isRead: Bool { command.flags.contains(.readonly) }

    /// Replaces each `$` by the stream's last id. Every later try must mean the same entries.
    private func resolveLastIDs(_ keys: [Int]) {
        let list = list
        let lastID = CommandTable.lastStreamID
        let calls = keys.map { lastID.call([list.arguments.bytes(call.indexes.lowerBound + $0)]).list }
        executor.runEach(lastID, calls) { [self] replies in
            for case .error(let error) in replies { return handleAttemptReply(.error(error)) }
            guard let (resolved, words) = call.resolving(to: replies, in: list.arguments) else {
                return finish(.error(.peerUnreadable))
            }
            call = resolved
            self.list = words
            start()
        }
    }

    private func handleAttemptReply(_ reply: Reply) {
        var isRefused = false
        if case .error(let error) = reply, client != nil {
            // Workers exit on "may have taken effect", and the error would not bring a lost item back.
            isRefused = error.isTransient || error.leavesOutcomeOpen
            if error.leavesOutcomeOpen { waits.unknownOutcomes += 1 }
        }
        guard isRefused || reply.isNull else { return finish(reply) }
        hasReachedPrimary = !isRefused
        guard client != nil else {
            let mayLookAgain = (1..<Self.surveysMax).contains(surveyCount)
            return mayLookAgain ? start() : finish(reply)
        }

        if let interruption { return finish(interruption) }
        state = .waiting
        if isRefused { return backOff() }
        // A wait that is answered at once leads to another try. Defer repeats, so that the stack does not grow.
        if isBlocked { advanceSoon() } else { advance() }
    }

    private func backOff() {
        state = .resting
        isBlocked = true
        setTimer(now + Self.restTime)
    }

    /// Whether a try may start. If not, the command has ended or rests.
    private func mayTry() -> Bool {
        guard let client else { return true }
        if client.presence.dropIfGone() {
            client.connection.close()
            finish(.nullArray)
            return false
        }
        let list = list
        let server = client.server
        guard server.holds(command, list.arguments, client.session) || server.node.live.awaitsMove(database)
        else { return true }
        backOff()
        return false
    }
}

// MARK: - Waits

extension BlockedCommand {
    private func survey() {
        state = .surveying
        surveyCount += 1
        if client != nil { setTimer(now + Self.surveyTime, ignoresDeadline: true) }
        let idle = shares.indices.filter { !shares[$0].isAsking }
        for index in idle {
            shares[index].isAsking = true
            shares[index].ready = nil
        }
        for index in idle { sendWaitRequest(.survey, index) }
    }

    private func request(_ mode: WaitRequest.Mode, _ share: Share) -> WaitRequest {
        let list = list
        let targets = share.keys.map { call.target(forKey: $0, of: list.arguments) }
        return WaitRequest(mode: mode, id: share.id, since: since, targets: targets)
    }

    private func sendWaitRequest(_ mode: WaitRequest.Mode, _ index: Int) {
        shares[index].isAsking = true
        let askedAt = now
        waits.send(request(mode, shares[index]), to: shares[index].partition) { [self] answer in
            shares[index].isAsking = false
            switch answer {
            case .ready(let target): shares[index].ready = shares[index].keys[target]
            case .nothing:
                shares[index].askAt = mode == .wait ? askedAt + Self.restTime : .zero
                hasReachedPrimary = true
            case .failed(let error):
                shares[index].askAt = now + Self.restTime
                hasReachedPrimary = false
                if client == nil || !error.isTransient { return interrupt(with: .error(error)) }
            }
            if case .ready = answer, state == .waiting { advance() } else { advanceSoon() }
        }
    }

    /// Handles a turn's answers together, since each pass over the shares is linear in the number of partitions.
    private func advanceSoon() {
        guard !willGoOn, state != .finished else { return }
        willGoOn = true
        executor.loop.execute { [self] in
            willGoOn = false
            if state == .surveying { concludeSurvey() } else { advance() }
        }
    }

    /// Goes on once no partition that has yet to answer could name an earlier key.
    private func concludeSurvey() {
        let first = shares.compactMap(\.ready).min() ?? .max
        guard !shares.contains(where: { $0.isAsking && $0.keys[0] < first }) else { return }
        guard client != nil || first != .max else { return finish(.nullArray) }
        state = .waiting
        advance()
    }

    /// Tries the first ready key. If there is none, makes sure that every partition has a wait.
    private func advance() {
        guard state == .waiting else { return }
        if let key = shares.compactMap(\.ready).min() {
            guard !isBlocked || mayTry() else { return }
            for index in shares.indices where shares[index].ready == key { shares[index].ready = nil }
            let list = list
            return attempt(call.words(forKey: key, of: list.arguments))
        }

        guard now < deadline else { return timeOut() }
        isBlocked = true
        setTimer(shares.lazy.filter { !$0.isAsking && $0.askAt > self.now }.map(\.askAt).min() ?? .never)
        for index in shares.indices where state == .waiting && !shares[index].isAsking && shares[index].askAt <= now {
            sendWaitRequest(.wait, index)
        }
    }

    private func setTimer(_ time: MonotonicTime, ignoresDeadline: Bool = false) {
        timerAt = ignoresDeadline ? time : min(time, deadline)
        guard timerAt != .never else {
            timer?.stop()
            return
        }
        timer = timer ?? LoopTimer(loop: executor.loop) { [self] in timerFired() }
        timer?.start(after: timerAt.since(now))
    }

    private func timerFired() {
        switch state {
        case .trying, .finished: break
        case .surveying, .waiting:
            state = .waiting
            advance()
        case .resting:
            guard now < deadline else { return timeOut() }
            if mayTry() { start() }
        }
    }
}

extension CommandExecutor {
    /// Runs several calls of a command concurrently. `completion` gets their replies in order, on this loop, possibly
    /// before this returns.
    func runEach(
        _ command: Command, _ calls: [ArgumentList], under requestContext: RequestContext = .unlimited,
        completion: @escaping @Sendable ([Reply]) -> Void
    ) {
        let replies = Collected<(index: Int, reply: Reply)>(from: calls.count) { found in
            completion(found.sorted { $0.index < $1.index }.map(\.reply))
        }
        for (index, list) in calls.enumerated() {
            runKeyed(command, list, under: requestContext) { replies.add([(index, $0)]) }
        }
    }
}
