import CacheAPI
import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Replication

/// Takes the waits for one loop's partitions to their primaries, and answers those that end up here.
final class LoopWaits {
    fileprivate unowned let executor: CommandExecutor
    fileprivate let room: WaitingRoom
    /// Waits that this loop's forwarder holds for clients of this node.
    fileprivate var submittedCount = 0
    /// The tries of this loop's blocking commands that may have taken an item which no client got.
    var unknownOutcomes = 0
    private var latestID = UInt64.random(in: .min ... .max)

    /// Further waits become polls, so that blocked clients cannot fill the forwarder.
    private static let submittedMax = Forwarder.Limits.requestsMax / 4

    init(_ executor: CommandExecutor) {
        self.executor = executor
        let keyspace = executor.keyspace
        room = WaitingRoom(keyspace) { keyspace.supply(for: $0) }
    }

    /// Returns an id that is almost certainly unique in the cluster. A collision would only end a wait early.
    func makeID() -> UInt64 {
        latestID &+= 1
        return latestID
    }

    /// Asks the primary of any partition. Calls `completion` once on this loop, possibly before returning.
    func send(
        _ request: WaitRequest, to partition: PartitionID, completion: @escaping @Sendable (WaitRequest.Answer) -> Void
    ) {
        let owner = executor.node.loopSet.loops[executor.cache.loopIndex(of: partition)]
        let home = executor.loop
        owner.executeHereOrThere {
            LoopRedis.of(owner).waits.submit(request, partition) { answer in
                home.executeHereOrThere { completion(answer) }
            }
        }
    }

    /// Decodes a peer's request. Returns nil unless it is a wait for keys of `partition`.
    fileprivate func work(_ bytes: Span<UInt8>, of partition: PartitionID) -> (any Work)? {
        guard let request = try? WaitRequest(decoding: bytes),
            request.targets.allSatisfy({ executor.shard.partition(of: $0.key.span) == partition })
        else { return nil }
        return WaitWork(request, on: self, completion: nil)
    }

    private func submit(
        _ request: WaitRequest, _ partition: PartitionID, completion: @escaping (WaitRequest.Answer) -> Void
    ) {
        let coordinator = executor.coordinator
        guard !coordinator.mayRunAtOnce(partition) else {
            return run(request) { completion($0.map { .ready($0) } ?? .nothing) }
        }
        var request = request
        if request.mode == .wait, submittedCount >= Self.submittedMax { request.mode = .poll }
        submittedCount += 1
        // `isRead` is false so that no copy answers: only the primary sees changes happen.
        coordinator.forwarder.submit(
            partition, isRead: false, time: WaitingRoom.waitTime + executor.node.live.requestTime,
            WaitWork(request, on: self, completion: completion))
    }

    fileprivate func run(_ request: WaitRequest, answer: @escaping WaitingRoom.Answer) {
        switch request.mode {
        case .survey: answer(request.targets.firstIndex { executor.keyspace.facts(of: $0.key.span) != nil })
        case .poll: answer(room.firstReady(of: request.targets))
        case .wait: room.wait(request.id, for: request.targets, since: request.since, answer: answer)
        case .withdraw:
            room.end(request.id)
            for target in request.targets { room.noteChange(of: target.key.span) }
            answer(nil)
        }
    }
}

/// Decodes the commands that peers forward, among them waits.
final class PeerCommands: CommandDecoder {
    private let pool: CommandPool
    private let waits: LoopWaits

    init(pool: CommandPool, waits: LoopWaits) {
        self.pool = pool
        self.waits = waits
    }

    func keyCommand(_ bytes: Span<UInt8>, of partition: PartitionID) -> (any Work)? {
        pool.keyCommand(bytes, of: partition) ?? waits.work(bytes, of: partition)
    }

    func work(_ kind: ForwardedWork.Kind, _ reader: inout WireReader) throws(WireError) -> any CoordinatedWork {
        try pool.work(kind, &reader)
    }

    func startOfKey(inGet bytes: Span<UInt8>) -> Int? { pool.startOfKey(inGet: bytes) }

    func get(_ key: Span<UInt8>, into writer: inout WireWriter) { pool.get(key, into: &writer) }
}

/// A wait that was submitted to the forwarder. Its outcome is the index of a ready target, or null.
private final class WaitWork: Work {
    private let request: WaitRequest
    private let waits: LoopWaits
    /// Nil for a peer's wait.
    private let completion: ((WaitRequest.Answer) -> Void)?
    private var isInRoom = false

    init(_ request: WaitRequest, on waits: LoopWaits, completion: ((WaitRequest.Answer) -> Void)?) {
        self.request = request
        self.waits = waits
        self.completion = completion
    }

    var traits: WorkTraits { WorkTraits(isChange: false, byteCount: request.byteCount) }

    func prepareToSend() -> ForwardedWork.Kind? { request.byteCount <= ForwardCodec.bodyMax ? .commands : nil }

    func write(to writer: inout WireWriter) { request.write(to: &writer) }

    func run(as number: ForwardNumber) {
        isInRoom = true
        waits.run(request) { [self] target in
            isInRoom = false
            let forwarder = waits.executor.coordinator.forwarder
            guard let target else { return forwarder.handleOutcome(number, ReplyCodec.encode(.null)) }
            // The client's next try can then share a sync with the push that woke it.
            forwarder.handleHint(number, ReplyCodec.encode(.integer(target)))
        }
    }

    func withdraw() {
        if isInRoom { waits.room.end(request.id) }
    }

    func finish(_ ending: Forwarder.Ending) {
        withdraw()
        guard let completion else { return }
        waits.submittedCount -= 1
        completion(answer(for: ending))
    }

    private func answer(for ending: Forwarder.Ending) -> WaitRequest.Answer {
        // A wait changes nothing, wherever it may have run.
        if case .unanswered = ending { return .failed(.noPrimary) }
        let reply = Reply(ending)
        if case .null = reply { return .nothing }
        if case .error(let error) = reply { return .failed(error) }
        guard case .integer(let target) = reply, request.targets.indices.contains(Int(target)) else {
            return .failed(.peerUnreadable)
        }
        return .ready(Int(target))
    }
}
