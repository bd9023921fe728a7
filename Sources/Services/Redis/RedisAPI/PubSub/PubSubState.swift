import CacheEngine
import Reactor
import RedisCommands
import Settings
import Synchronization

/// The pub/sub state that all loops of a node share.
final class PubSubState: Sendable {
    let backlog: PushBacklog
    /// Each loop's subscriptions. Only that loop changes them. A script cannot wait, so it reads those of other loops.
    let tables: [Locked<Subscriptions>]
    /// The number of subscriptions and monitors on each loop. Loops that have none are sent nothing.
    private let subscriptions: [SharedBytes]
    private let monitors: [SharedBytes]
    /// The total over all loops, kept separately because every incoming command reads it.
    private let monitorsInAll = Atomic<Int>(0)
    /// By loop: bytes of lines for monitors that are on their way to it.
    private let linesInFlight: [SharedBytes]
    /// By loop: bytes of messages to or from other nodes that are on their way to it.
    private let messagesInFlight: [SharedBytes]

    /// A loop that is behind by more than this many bytes of lines has its monitors dropped.
    static let linesInFlightMax = 16 << 20
    /// A loop that is behind by more than this many bytes of messages misses further ones.
    static let messagesInFlightMax = 16 << 20

    init(settings: NodeSettings, loops: Int, account: any MemoryBudget) {
        backlog = PushBacklog(bytesMax: settings.pushBacklogMax, loops: loops, account: account)
        tables = (0..<loops).map { _ in Locked(Subscriptions()) }
        subscriptions = (0..<loops).map { _ in SharedBytes() }
        monitors = (0..<loops).map { _ in SharedBytes() }
        linesInFlight = (0..<loops).map { _ in SharedBytes() }
        messagesInFlight = (0..<loops).map { _ in SharedBytes() }
    }

    func addSubscriptions(_ count: Int, loop: Int) { subscriptions[loop].add(count) }

    /// The other loops that have subscribers.
    func subscribedLoops(besides loop: Int) -> [Int] {
        subscriptions.indices.filter { $0 != loop && subscriptions[$0].value > 0 }
    }

    /// The number of this node's subscribers that a message to `channel` would reach now.
    func countReceivers(of channel: Span<UInt8>, isSharded: Bool) throws(CommandError) -> Int {
        let limits = Subscriptions.Limits()
        guard channel.count <= limits.channelLengthMax else { throw CommandError(.nameTooLong, limits) }

        var count = 0
        for loop in tables.indices where subscriptions[loop].value > 0 {
            do throws(Subscriptions.Failure) {
                let audiences = try tables[loop].audiences(of: [UInt8](span: channel), isSharded: isSharded)
                count += audiences.reduce(0) { $0 + $1.subscribers.count }
            } catch {
                throw CommandError(error, limits)
            }
        }
        return count
    }

    func addMonitors(_ count: Int, loop: Int) {
        monitors[loop].add(count)
        monitorsInAll.wrappingAdd(count, ordering: .relaxed)
    }

    /// Whether any client of the node is running MONITOR.
    @inline(__always)
    var hasMonitors: Bool { monitorsInAll.load(ordering: .relaxed) > 0 }

    func monitoredLoops(besides loop: Int) -> [Int] {
        monitors.indices.filter { $0 != loop && monitors[$0].value > 0 }
    }

    /// Accounts for lines that are about to be sent to `loop`. Returns false if too many bytes are in flight already.
    func sendLines(_ bytes: Int, to loop: Int) -> Bool {
        guard linesInFlight[loop].value <= Self.linesInFlightMax else { return false }
        linesInFlight[loop].add(bytes)
        return true
    }

    /// Calls `take` on `loop` to handle messages of this size. Returns false instead if that loop is too far behind.
    @discardableResult
    func dispatch(byteCount bytes: Int, to loop: EventLoop, _ take: @escaping @Sendable () -> Void) -> Bool {
        guard !loop.isInLoop else {
            take()
            return true
        }
        let inFlight = messagesInFlight[loop.index]
        guard inFlight.value <= Self.messagesInFlightMax else { return false }
        inFlight.add(bytes)
        loop.execute {
            inFlight.add(-bytes)
            take()
        }
        return true
    }

    func receivedLines(_ bytes: Int, on loop: Int) { linesInFlight[loop].add(-bytes) }
}

extension Locked<Subscriptions> {
    func audiences(of channel: [UInt8], isSharded: Bool) throws(Subscriptions.Failure) -> [Subscriptions.Audience] {
        try withLock { table in
            Result { () throws(Subscriptions.Failure) in try table.audiences(of: channel, isSharded: isSharded) }
        }.get()
    }
}
