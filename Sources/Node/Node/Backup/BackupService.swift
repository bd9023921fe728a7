import CacheAPI
import Cluster
import Host
import JobsAPI
import Reactor
import RedisAPI
import Settings
import Web

/// The routes that write and restore backups, and the list of what is in them.
actor BackupService: NodeService {
    nonisolated let loop: EventLoop
    private var restore: RestoreSession?
    /// `alerts.backupEvery`.
    var interval: Interval?

    static let routes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/backup", .getBackup, .anywhere(backup))),
        APIRoute(Route(.post, "/v1/backup/finished", .noteBackup, .anywhere(noteFinish))),
        APIRoute(Route(.post, "/v1/restore", .restoreBackup, .anywhere(takePiece))) { _ in APIRoute.batchBodyMax },
    ]

    /// The timeout for one piece of a restore: the last one of a partition has its whole file checked.
    private static let pieceTime = Interval.hours(1)
    static let cache = QueryParameter("cache", .boolean, "true: add the entries of the cache.")
    static let offset = QueryParameter(
        "offset", .integer(in: 0...1 << 50), "Where this piece lies in the file. Default: 0.")
    static let paused = QueryParameter("paused", .boolean, "true, at offset 0: all queues are restored paused.")
    static let caches = QueryParameter(
        "caches",
        QueryShape<CacheSet>(
            .pattern("^[1-7](,[1-7])*$", example: "1,3"), expected: "Numbers from 1 to 7, such as 1,3."
        ) {
            let numbers = String(decoding: $0, as: UTF8.self).split(separator: ",").map { Int($0) ?? 0 }
            return numbers.allSatisfy((1...7).contains) ? CacheSet(oldNumbers: numbers) : nil
        }, "At offset 0: those of an older backup's databases 1 to 7 that are restored as the caches 16 to 22.")

    private struct RestoreOptions {
        let isPaused: Bool
        let caches: CacheSet
    }

    init(_ start: ServiceStart) {
        loop = start.loopSet.loops[0]
        interval = start.settings.alerts.backupInterval
    }

    func drain() { restore?.cancel() }

    private static let backup: APIRoute.Handler = { service, exchange, _ in
        guard exchange.admitsToWholeCluster() else { return }
        let hasCache = exchange[cache] ?? false
        let node = service.node
        let settings = service.node.settings
        var header = BackupHeader(
            cluster: settings.cluster, version: TribeVersion.text, time: exchange.loop.now,
            jobPartitions: settings.jobPartitions, hasCache: hasCache)
        let check = MoveCheck(node)
        header.format = check.format
        BackupStream(node: node, exchange: exchange).start(with: header) { () throws(Problem) in
            let sources: [any BackupSource] =
                [try JobBackup(node), RegistryBackup(node)] + (hasCache ? [CacheBackup(node)] : [])
            if let problem = check.problem { throw problem }
            return sources + [check]
        }
    }

    private static let takePiece: APIRoute.Handler = { service, exchange, body in
        guard exchange.admitsToWholeCluster() else { return }
        let offset = exchange[offset] ?? 0
        let options = RestoreOptions(isPaused: exchange[paused] ?? false, caches: exchange[caches] ?? CacheSet())
        exchange.expire(after: pieceTime)
        let caller = exchange.caller as? Token
        // The backup may revoke this very token, which would close the request without an answer.
        exchange.caller = nil
        let node = service.node
        let bytes = [UInt8](span: body)
        of(node).tellLater { backups in
            backups.receiveRestorePiece(bytes, at: offset, options, from: caller, node) { result in
                exchange.loop.executeHereOrThere {
                    guard exchange.isAnswerable else { return }
                    switch result {
                    case .success(let json): exchange.answer(json: json.span)
                    case .failure(let problem): exchange.respond(problem)
                    }
                }
            }
        }
    }

    private func receiveRestorePiece(
        _ bytes: [UInt8], at offset: Int, _ options: RestoreOptions, from caller: Token?, _ node: NodeContext,
        completion: @escaping (Result<[UInt8], Problem>) -> Void
    ) {
        // A backup can hold tokens.
        let remedy =
            "Start the other nodes. To restore on one machine, cut `nodes` in cluster.json to that one, and raise "
            + "`generation`."
        if let refusal = TokenService.of(node).assumeIsolated({ $0.refusal(of: caller, remedy: remedy) }) {
            return completion(.failure(refusal))
        }
        guard offset == 0 else {
            guard let restore, restore.expects(offset) else {
                let detail = "No restore on this node expects this offset: start again at offset 0."
                return completion(.failure(Problem(.conflict, detail)))
            }
            return restore.restorePiece(bytes, completion: completion)
        }
        guard let former = restore.take() else { return begin(bytes, options, node, completion) }
        // Its client may have been interrupted.
        former.cancel { [self] in
            receiveRestorePiece(bytes, at: 0, options, from: caller, node, completion: completion)
        }
    }

    private func begin(
        _ bytes: [UInt8], _ options: RestoreOptions, _ node: NodeContext,
        _ completion: @escaping (Result<[UInt8], Problem>) -> Void
    ) {
        do throws(Problem) {
            let jobs = try JobRestore(node, pausesQueues: options.isPaused)
            let cache = CacheRestore(node, caches: options.caches)
            restore = RestoreSession(
                first: jobs, others: [MoveCheck(node), RegistryRestore(node), cache, ChannelRestore(node)], node)
            restore?.restorePiece(bytes, completion: completion)
        } catch {
            completion(.failure(error))
        }
    }
}
