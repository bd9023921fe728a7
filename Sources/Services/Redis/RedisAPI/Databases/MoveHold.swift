import CacheAPI
import Cluster
import Host
import Reactor
import RedisCommands
import Web

/// One loop's part in the move of databases 1 to 7 (durable rule: second move). It says which commands have to wait, so
/// that their clients see a pause and no error. Before the move, it notes who still uses the old numbers.
struct MoveHold {
    /// This loop's copy, so that all its connections change in one step.
    var record = MoveRecord(.moved)
    /// By cache, the latest last.
    private var uses: [DatabaseID: [(client: String, at: MonotonicTime)]] = [:]

    /// A command that has waited for this long gets `CommandError.moving`.
    static let timeMax = Interval.seconds(30)
    private static let useTime = Interval.minutes(1)
    /// Of one cache. Older ones are forgotten.
    private static let clientsMax = 4

    /// Whether commands need any attention.
    var isActive: Bool { record.stage != .moved }

    func notesUse(of number: DatabaseNumber) -> Bool { record.stage == .cache && number.isOld }

    /// Whether a command that a client sends in database `number` touches one that is held.
    func holds(_ command: Command, _ arguments: Arguments, in number: DatabaseNumber) -> Bool {
        guard record.holdsAny else { return false }
        if command.name == "flushall" || (command.reachesKeys && record.holds(number)) { return true }
        let others =
            command.name == "swapdb" ? (1...2).map { try? arguments.database($0) } : [command.target(of: arguments)]
        return others.contains { $0.map(record.holds) == true }
    }

    mutating func noteUse(of number: DatabaseNumber, from host: String?, by caller: Caller, now: MonotonicTime) {
        guard let cache = number.cache else { return }
        var client = host ?? "a client"
        if case .token(let token) = caller { client += " (token \(token.name))" }
        let others = uses[cache, default: []].filter { $0.client != client }
        uses[cache] = others.suffix(Self.clientsMax - 1) + [(client, now)]
    }

    func recentUses(now: MonotonicTime) -> [OldNumberUse] {
        uses.flatMap { cache, clients in
            clients.filter { now < $0.at + Self.useTime }.map { OldNumberUse(of: cache, by: $0.client) }
        }
    }
}

extension LoopRedis: DatabaseFront {
    func adopt(_ record: MoveRecord) {
        let hasNewStage = record.stage != resp.move.record.stage
        resp.move.record = record
        resp.followMove(hasNewStage: hasNewStage)
        upstash.resumeHeld()
    }

    var isQuiet: Bool { resp.isSettled && upstash.isSettled }

    var oldNumberUses: [OldNumberUse] {
        // A worker may have been blocked for longer than a minute.
        for client in resp.clients.values where client.isBlocked { client.noteUse() }
        return resp.move.recentUses(now: executor.loop.monotonicNow)
    }
}

extension CommandError {
    static let moving = CommandError("LOADING Databases 1 to 7 are not served yet: see tribe status. Nothing was done")
}
