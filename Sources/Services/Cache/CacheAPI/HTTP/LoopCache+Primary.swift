import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Web

// Routes single-key HTTP requests: each one runs on this loop, or goes to the primary of its key.

extension LoopCache {
    private enum Place {
        case here, forbidden, notFresh
        case primary(PartitionID)
    }

    /// Handles a request whose first path parameter is a key. Runs it at once if this loop may, and otherwise passes it
    /// to the coordinator of the key's loop.
    func respond(to exchange: HTTPExchange, body: Span<UInt8>, _ action: KeyedAction) {
        let head = exchange.head
        let isProbe = action == .get && CacheQuery.isOnlyRefresh(head.query)
        guard !isProbe || BrowserRules.allowChange(exchange) else { return }
        respond(to: exchange, body: body, action, isProbe: isProbe)
    }

    /// - Parameter isProbe: try this `?refresh=` request as a plain read first; see `PrimaryRequest.isProbe`.
    private func respond(to exchange: HTTPExchange, body: Span<UInt8>, _ action: KeyedAction, isProbe: Bool) {
        let node = node
        let shard = shard
        let head = exchange.head
        let hasOptions = action == .get && !isProbe && !head.query.isEmpty
        let query = hasOptions ? CacheQuery(head.query, allowed: CacheQuery.Name.allCases) : nil
        let isRead = action == .get && query?.refresh == nil
        let token = api.boundToken(of: exchange)
        let place = exchange.withKey { key in
            if let token, !token.permits(key: key) { return Place.forbidden }
            let partition = shard.partition(of: key)
            guard cache.loopIndex(of: partition) == loop.index,
                coordinator.mayRun(partition, isRead: isRead, isLocal: query?.isLocal ?? false)
            else { return .primary(partition) }
            if isProbe {
                guard CacheHandlers.answerIfFresh(keyspace, exchange, key) else { return .notFresh }
            } else if action == .get, !hasOptions {
                CacheHandlers.answerFresh(keyspace, exchange, key)
            } else {
                shard.assumeIsolated { shard in action.answer(exchange, key, body, on: shard, node) }
            }
            return .here
        }
        switch place {
        case .here, nil: break
        case .notFresh: respond(to: exchange, body: body, action, isProbe: false)
        case .forbidden: if let token { exchange.respond(.forbidden, APIService.isBound(token)) }
        case .primary(let partition):
            guard isRead || BrowserRules.allowChange(exchange) else { return }
            submit(exchange, body, action, partition, isRead: isRead, query)
        }
    }

    private func submit(
        _ exchange: HTTPExchange, _ body: Span<UInt8>, _ action: KeyedAction, _ partition: PartitionID, isRead: Bool,
        _ query: CacheQuery?
    ) {
        let head = exchange.head
        let time = (api.requestTime(of: head) ?? node.live.requestTime) + (query?.wait ?? .zero)
        let acks = action == .put ? acks(of: head) : nil
        let owner = node.loopSet.loops[cache.loopIndex(of: partition)]
        let isPlainGet = action == .get && query == nil
        let request = PrimaryRequest(
            partition: partition, action: action, isRead: isRead, isLocal: query?.isLocal ?? false, acks: acks,
            isPlainGet: isPlainGet, isProbe: isPlainGet && !head.query.isEmpty, time: time)
        if let wait = query?.wait, wait > .zero { exchange.waitsUntil = loop.monotonicNow + wait }
        if owner === loop {
            if exchange.keepBody(body) { request.submit(exchange, to: coordinator) }
            return
        }
        exchange.lendToLoop(to: owner, body: body) { exchange in
            let coordinator = LoopCache.of(owner).coordinator
            request.runOrForward(exchange, by: coordinator)
        }
    }

    /// The `acks` that a PUT asks for. Returns nil if the parameter is missing or invalid; the handler reports errors.
    private func acks(of head: HTTPRequestHead) -> UInt8? {
        guard CacheQuery.mayHave("acks", in: head.query) else { return nil }
        let query = CacheQuery(head.query, allowed: [.ttl, .stale, .tags, .acks])
        guard let acks = query.acks, acks < node.live.replicas else { return nil }
        return UInt8(acks)
    }
}

/// A request about one key, which the loop of its partition routes to the primary.
struct PrimaryRequest: Sendable {
    let partition: PartitionID
    let action: KeyedAction
    let isRead: Bool
    var isLocal = false
    var acks: UInt8?
    /// Whether this is a GET for which only the key has to be forwarded.
    var isPlainGet = false
    /// Whether this is a `?refresh=` request that is tried as a plain read first, because a fresh value needs no lease.
    /// If there is no fresh value, the full request goes to the primary, which alone grants leases and counts the miss.
    var isProbe = false
    /// The request's timeout.
    let time: Interval

    /// The full `?refresh=` request, which goes to the primary if the plain read found no fresh value.
    var whole: PrimaryRequest { PrimaryRequest(partition: partition, action: action, isRead: false, time: time) }

    /// Runs the request at once if the coordinator allows that, and otherwise submits it to the forwarder. Call on the
    /// partition's loop, which must hold the exchange.
    func runOrForward(_ exchange: HTTPExchange, by coordinator: Coordinator) {
        guard coordinator.mayRun(partition, isRead: isRead, isLocal: isLocal) else {
            return submit(exchange, to: coordinator)
        }
        if exchange.isAnswerable, !answer(exchange, by: coordinator) { whole.runOrForward(exchange, by: coordinator) }
    }

    /// Runs the request on this node. Returns false, without responding, if a `?refresh=` request was tried as a plain
    /// read (`isProbe`) and found no fresh value.
    func answer(_ exchange: HTTPExchange, by coordinator: Coordinator) -> Bool {
        guard isProbe else {
            action.answer(exchange, on: coordinator.shard, coordinator.node)
            return true
        }
        return exchange.withKey { CacheHandlers.answerIfFresh(coordinator.keyspace, exchange, $0) } ?? true
    }

    func submit(_ exchange: HTTPExchange, to coordinator: Coordinator) {
        let work = ExchangeWork(self, exchange, on: coordinator)
        coordinator.forwarder.submit(partition, isRead: isRead, acks: acks, time: time, work)
    }
}

extension WorkOutcome {
    func writeFields(to response: borrowing HTTPResponse) {
        response.header("X-Tribe-Copies") { output in
            output.append(decimal: Int(holding))
            output.append("/")
            output.append(decimal: Int(wanted))
        }
        if isPartial { response.headers("X-Tribe-Partial: true\r\n") }
    }
}

extension Problem {
    /// The error response for a request that the forwarder refused, or whose outcome is unknown or unreadable.
    init(_ ending: Forwarder.Ending) {
        switch ending {
        case .answered(.refused(.notEnoughCopies)):
            self.init(
                .notEnoughCopies, "Fewer nodes than acks requires confirmed the write in time. It may still be stored.")
        case .answered(.refused(.tooFewNodes)):
            self.init(
                .notEnoughCopies,
                "acks requires more replicas than there are other live nodes. Nothing was written.")
        case .answered(.refused(.forgotten)):
            self.init(
                .deadline,
                "The request was tried several times and its outcome is unknown. It may have taken effect.")
        case .unanswered(mayStand: true):
            self.init(
                .deadline, "The primary of this key did not answer in time. The request may still have taken effect.")
        case .unanswered(mayStand: false), .answered(.reroute), .answered(.early), .answered(.refused(.late)),
            .answered(.refused(.logSilent)):
            self.init(.deadline, "No node could answer for this key in time. Nothing was changed.")
        case .full, .answered(.refused(.full)):
            self.init(.overloaded, "Too many requests for this key are under way.")
        case .answered(.refused(.tooLong)):
            self.init(
                .payloadTooLarge, "Another node has this key, and the body is too large to forward.")
        case .stale:
            self.init(
                .overloaded,
                "This node was paused for a while, so the request may be out of date. Nothing "
                    + "was changed.")
        case .answered(.refused(.noMajority)):
            self.init(
                .deadline,
                "The cache is served only while most nodes are reachable: try another node. Nothing was changed.")
        case .copiesMissing(let absent):
            self.init(.deadline, "\(Forwarder.Ending.describeMissing(absent)). Nothing was changed.")
        case .answered(.refused(.copiesMissing)): self.init(.copiesMissing([]))
        case .outside:
            self.init(
                .draining,
                "The other nodes have excluded this one; /readyz?verbose says why. Nothing was changed.")
        case .answered(.refused(.unreadable)), .answered(.done):
            self.init(.overloaded, "The node that has this key runs a version that does not support the request.")
        }
    }
}
