import Cluster
import Reactor
import RedisCommands
import Web

/// The state of a Redis connection: the client's details and its work in progress. Used only on its loop.
final class ClientSession: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    let id: UInt64
    let address: String
    let localAddress: String
    /// The identity that the client has authenticated as.
    var caller: Caller
    /// Milliseconds since 1970.
    let connectedAt: UInt64
    var version = RESPVersion.two
    var name: [UInt8] = []
    var libraryName: [UInt8] = []
    var libraryVersion: [UInt8] = []
    /// When something came last, in the loop's monotonic milliseconds.
    var latestAt: UInt64
    var isExemptFromEviction = false
    var leavesNoTrace = false
    /// READONLY: any copy that this node has will do.
    var readsCopies = false
    var database = DatabaseID.zero
    /// The client has chosen `database` itself, so logging in does not change it.
    var hasSelected = false
    /// Why its last SELECT was refused. Clients that do not look at the answer believe to be in another database, and
    /// what they do is not meant for this one: nothing is done for them until a SELECT succeeds.
    var databaseFault: CommandError?
    var transaction: OpenTransaction?
    @safe @exclusivity(unchecked) var watched = WatchedKeys()
    var replyMode = ReplyMode.on
    var confirmation = WriteConfirmation(hasOthers: false)
    /// Channels and patterns that it has subscribed.
    var channelCount = 0
    var patternCount = 0
    var shardChannelCount = 0
    /// It is shown every command (MONITOR).
    var isMonitor = false

    /// The database of the next command, which differs from `database` after a queued SELECT.
    var nextDatabase: DatabaseID { transaction?.database ?? database }

    /// In RESP2, where a message looks like a reply, one who has subscribed may do little else.
    var isConfinedToSubscriptions: Bool { version == .two && isSubscriber }

    enum ReplyMode: Sendable {
        case on, off
        /// The next command is not answered.
        case skipNext
        /// The present command is not answered.
        case skipping
    }

    /// The present command is not answered.
    var isMuted: Bool {
        switch replyMode {
        case .off, .skipping: true
        case .on, .skipNext: false
        }
    }

    /// More of a name is not kept.
    static let nameMax = 1_024

    init(
        id: UInt64, address: String, localAddress: String, caller: Caller, now: UInt64, monotonicNow: UInt64
    ) {
        self.id = id
        self.caller = caller
        self.address = address
        self.localAddress = localAddress
        connectedAt = now
        latestAt = monotonicNow
    }

    /// Back to what it was at first (RESET).
    func reset() {
        version = .two
        name = []
        transaction = nil
        watched = WatchedKeys()
        replyMode = .on
        isExemptFromEviction = false
        leavesNoTrace = false
        readsCopies = false
        database = .zero
        hasSelected = false
        databaseFault = nil
    }
}

/// Between MULTI and EXEC.
struct OpenTransaction: Sendable {
    var commands: [QueuedCommand] = []
    /// The size of the queued commands, in bytes.
    var byteCount = 0
    /// The part of that size that is charged to the budget.
    let memory: ArrivingMemory
    /// A command could not be queued: EXEC will refuse.
    var isBroken = false
    /// The database that a queued SELECT has chosen for the commands after it.
    var database: DatabaseID?

    /// More than this is not queued: every command of it stands in memory.
    static let bytesMax = 256 << 20
    static let commandsMax = 1 << 20

    init(budget: any MemoryBudget) { memory = ArrivingMemory(budget) }
}

/// The keys that a client watches, each once.
struct WatchedKeys: Sendable {
    private(set) var keys: [WatchedKey] = []
    private var names: Set<[UInt8]> = []
    private(set) var byteCount = 0
    /// The charge for the watched keys' memory.
    private var memory: ArrivingMemory?

    /// The overhead per key: an array, a slot in a list, and a slot in a set that doubles as it grows.
    private static let overhead = 160

    /// More keys, or longer ones, are not watched: they stand in memory until EXEC.
    static let countMax = 1 << 16
    static let bytesMax = 8 << 20

    /// Notes those that are not watched already, all of them or none: if they would be too many, or if `budget` has no
    /// room for them.
    mutating func add(_ found: [WatchedKey], budget: any MemoryBudget) throws(CommandError) {
        let new = found.filter { !names.contains($0.key) }
        let bytes = new.reduce(byteCount) { $0 + $1.key.count }
        let count = keys.count + new.count
        guard count <= Self.countMax, bytes <= Self.bytesMax else { throw .tooManyWatched }
        let memory = memory ?? ArrivingMemory(budget)
        self.memory = memory
        guard memory.grow(to: bytes + count * Self.overhead) else { throw .outOfMemory }
        for key in new where names.insert(key.key).inserted {
            keys.append(key)
            byteCount += key.key.count
        }
    }
}

/// Memory charged to a budget for a command that cannot run yet. The charge is released with the last reference. Every
/// connection gets a small amount free of charge.
final class ArrivingMemory: @unchecked Sendable {
    // Changed on the loop of its connection only; others at most carry the last reference away.

    private let budget: any MemoryBudget
    private var charged = 0

    private static let unchargedMax = 64 << 10

    init(_ budget: any MemoryBudget) { self.budget = budget }

    deinit {
        budget.noteArrived(charged)
        budget.release(charged)
    }

    /// So much is held now. False: there is no memory for it.
    func grow(to bytes: Int) -> Bool {
        guard bytes > Self.unchargedMax, bytes > charged else { return true }
        guard budget.reserveArriving(bytes - charged, held: charged, expected: bytes) else { return false }
        charged = bytes
        return true
    }
}
