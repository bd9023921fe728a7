import Cluster
import Host
import Reactor
import RedisCommands
import Replication
import Web

/// The state of a Redis connection: the client's details and its work in progress. Used only on its loop.
final class ClientSession: @unchecked Sendable {
    // Used on its loop only; other threads at most carry the reference back to it.

    let id: UInt64
    let address: String
    let localAddress: String
    /// The identity that the client has authenticated as.
    var caller: Caller
    /// The digest of the token that the client had when it became unauthenticated.
    var lostToken: SHA256Digest?
    /// Milliseconds since 1970.
    let connectedAt: WallTime
    var version = RESPVersion.two
    var name: [UInt8] = []
    var libraryName: [UInt8] = []
    var libraryVersion: [UInt8] = []
    /// When input last arrived.
    var latestAt: MonotonicTime
    /// No unprocessed input arrived before this time, on the same clock. See `RESPConnection+Staleness`.
    var arrivedAt = MonotonicTime.zero
    var isExemptFromEviction = false
    var leavesNoTrace = false
    /// Set by READONLY: any copy on this node may answer reads.
    var readsCopies = false
    /// It has asked for the map of slots, as a client of Redis Cluster does.
    var isClusterClient = false
    /// The database that the client or its token has chosen.
    private(set) var database = DatabaseID.durableZero
    /// The client has chosen `database` itself, so logging in does not change it.
    var hasSelected = false
    /// The error of the last SELECT, if it failed. A client that ignores the reply would work in the wrong database, so
    /// its commands are refused until a SELECT succeeds.
    var databaseError: CommandError?
    var transaction: OpenTransaction?
    var watched = WatchedKeys()
    var replyMode = ReplyMode.on
    var confirmation = WriteConfirmation(hasOthers: false)
    /// The numbers of subscribed channels and patterns.
    var channelCount = 0
    var patternCount = 0
    var shardChannelCount = 0
    /// It is shown every command (MONITOR).
    var isMonitor = false
    var presence: ClientPresence?
    /// Of the command that CLIENT PAUSE holds back.
    var isHeldCommandBlocking = false

    var requestContext: RequestContext { RequestContext(caller: caller, arrivedAt: arrivedAt, client: presence) }

    /// The database of the next command, which differs from `database` after a queued SELECT.
    var nextDatabase: DatabaseID { transaction?.selected ?? database }
    var number: DatabaseNumber { database.shown }

    /// Whether the client has selected any database but 0, and so must not be offered cluster mode: it would change to
    /// a cluster client, which selects nothing. Cluster clients never send SELECT, though their token may put them into
    /// such a database.
    var wantsOneServer: Bool { hasSelected && number != .zero }

    /// A RESP2 subscriber may run only a few commands, because messages look like replies.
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

    /// The maximum length of a name, in bytes.
    static let nameMax = 1_024

    init(
        id: UInt64, address: String, localAddress: String, caller: Caller, now: WallTime, monotonicNow: MonotonicTime
    ) {
        self.id = id
        self.caller = caller
        self.address = address
        self.localAddress = localAddress
        connectedAt = now
        latestAt = monotonicNow
    }

    /// In a transaction, it applies to the commands that are queued next.
    func select(_ chosen: DatabaseNumber) {
        if transaction == nil { database = chosen.database } else { transaction?.selected = chosen.database }
    }

    /// Restores the initial state, for RESET.
    func reset() {
        version = .two
        name = []
        transaction = nil
        watched = WatchedKeys()
        replyMode = .on
        isExemptFromEviction = false
        leavesNoTrace = false
        readsCopies = false
        database = .durableZero
        hasSelected = false
        databaseError = nil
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
    var selected: DatabaseID?

    /// Limits on a transaction, since all queued commands stay in memory.
    static let bytesMax = 256 << 20
    static let commandsMax = 1 << 20

    init(budget: any MemoryBudget) { memory = ArrivingMemory(budget) }
}

/// The keys that a client watches, each once.
struct WatchedKeys: Sendable {
    private(set) var keys: [WatchedKey] = []
    /// The rate limit has refused a WATCH, so the next EXEC would run unguarded and must abort.
    var isIncomplete = false
    private var names: Set<[UInt8]> = []
    private(set) var byteCount = 0
    /// The charge for the watched keys' memory.
    private var memory: ArrivingMemory?

    /// The overhead per key: an array, a slot in a list, and a slot in a set that doubles as it grows.
    private static let overhead = 160

    /// Limits on the watched keys, since they stay in memory until EXEC.
    static let countMax = 1 << 16
    static let bytesMax = 8 << 20

    /// Nothing here can stop the next EXEC.
    var isUnused: Bool { keys.isEmpty && !isIncomplete }

    /// Adds the keys that are not watched yet. Throws and adds none if they exceed the limits or `budget`.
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

    /// Raises the charge to `bytes`. Returns false if there is not enough memory.
    func grow(to bytes: Int) -> Bool {
        guard bytes > Self.unchargedMax, bytes > charged else { return true }
        guard budget.reserveArriving(bytes - charged, held: charged, expected: bytes) else { return false }
        charged = bytes
        return true
    }
}
