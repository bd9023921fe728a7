import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Web

// Requests about one key on a node that has replicas.

extension LoopCache {
    private enum Place {
        case here, forbidden
        case primary(PartitionID)
    }

    /// Handles a request whose first path parameter is a key: here if that is a read and this loop may do it, else by
    /// way of the coordinator of the loop that the key belongs to.
    func respond(
        to exchange: HTTPExchange, body: Span<UInt8>, atPrimaryOfKey action: KeyedAction, _ coordinator: Coordinator
    ) {
        let (node, shard, head) = (node, shard, exchange.head)
        let query =
            action == .get && !head.query.isEmpty ? CacheQuery(head.query, allowed: CacheQuery.Name.allCases) : nil
        let isRead = action == .get && query?.refresh == nil
        let token = api.boundToken(of: exchange)
        let place = exchange.withKey { key in
            if let token, !token.permits(key: key) { return Place.forbidden }
            let partition = shard.partition(of: key)
            guard isRead, cache.loopIndex(of: partition) == loop.index, !shard.isReserved(partition),
                coordinator.mayRead(partition, isLocal: query?.isLocal ?? false)
            else { return .primary(partition) }
            shard.assumeIsolated { shard in action.answer(exchange, key, body, on: shard, node) }
            return .here
        }
        switch place {
        case .here, nil: break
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
        let time = (api.requestTime(of: head) ?? node.live.requestTime) + (query?.wait ?? 0)
        let acks = action == .put ? acks(of: head) : nil
        let owner = node.group.loops[cache.loopIndex(of: partition)]
        let request = PrimaryRequest(
            partition: partition, action: action, isRead: isRead, isLocal: query?.isLocal ?? false, acks: acks,
            time: time)
        if let wait = query?.wait, wait > 0 { exchange.waitsUntil = loop.monotonicNow + wait }
        let begin: @Sendable (HTTPExchange) -> Void = { exchange in
            guard let coordinator = LoopCache.of(owner).coordinator else {
                preconditionFailure("loop \(owner.index) has no replicas")
            }
            request.ask(exchange, by: coordinator)
        }
        if owner === loop {
            if exchange.keepBody(body) { begin(exchange) }
        } else {
            exchange.lend(to: owner, body: body, run: begin)
        }
    }

    /// The copies that a PUT asks for, as far as that can be: what cannot be the handler refuses.
    private func acks(of head: HTTPRequestHead) -> UInt8? {
        guard !head.query.isEmpty else { return nil }
        let query = CacheQuery(head.query, allowed: [.ttl, .stale, .tags, .acks])
        guard let acks = query.acks, acks < node.live.replicas else { return nil }
        return UInt8(acks)
    }
}

/// A request about one key, by the loop of its partition to whoever is primary.
struct PrimaryRequest: Sendable {
    let partition: PartitionID
    let action: KeyedAction
    let isRead: Bool
    var isLocal = false
    var acks: UInt8?
    /// Milliseconds.
    let time: UInt64

    /// On the loop of the partition, which holds the exchange.
    func ask(_ exchange: HTTPExchange, by coordinator: Coordinator) {
        let work = ExchangeWork(exchange: exchange, action: action)
        if isRead, coordinator.mayRead(partition, isLocal: isLocal), !coordinator.shard.isReserved(partition) {
            return coordinator.shard.assumeIsolated { shard in
                work.run(on: shard, coordinator.node) { _ in }
            }
        }
        coordinator.submit(partition, isRead: isRead, acks: acks, time: time, work) { ending in
            // The exchange is on its way home with its answer, and is no longer this loop's, or will be answered.
            if case .answered(.done(let outcome)) = ending, outcome.bytes.isEmpty { return }
            if exchange.isClientLeaving { giveBackLease(in: ending, exchange, coordinator) }
            exchange.respond(ending, isChange: action.isChange) { ask(exchange, by: coordinator) }
        }
    }
}

extension PrimaryRequest {
    /// The lease that a client waited for at another node has come, and the client has gone: it is for the next.
    private func giveBackLease(in ending: Forwarder.Ending, _ exchange: HTTPExchange, _ coordinator: Coordinator) {
        guard case .answered(.done(let outcome)) = ending,
            let token = (try? CapturedAnswerCodec.decode(outcome.bytes))?.value(of: "X-Tribe-Refresh")
        else { return }
        let asked = exchange.head
        var head = Array("DELETE ".utf8)
        head.append(span: asked.path)
        head += "/refresh HTTP/1.1\r\nHost: localhost\r\nX-Tribe-Refresh: ".utf8 + token + "\r\n\r\n".utf8
        guard let work = try? ForwardedExchange(head, on: coordinator) else { return }
        coordinator.submit(partition, isRead: false, time: time, work) { _ in }
    }
}

extension HTTPExchange {
    /// Answers with what came of a request about a key elsewhere, if anybody still waits for that.
    ///
    /// - Parameter askAgain: the key went to another node while the request waited there.
    func respond(_ ending: Forwarder.Ending, isChange: Bool, askAgain: () -> Void) {
        guard isAnswerable else { return }
        guard case .answered(.done(let outcome)) = ending else { return respond(Problem(ending)) }
        do throws(WireFault) {
            let answer = try CapturedAnswerCodec.decode(outcome.bytes)
            guard answer.status != .misdirected else { return askAgain() }
            respond(answer) { response in
                if isChange, !answer.status.isError { outcome.writeFields(to: response) }
            }
        } catch {
            respond(Problem(.answered(.refused(.unreadable))))
        }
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
    /// Of a request that nobody did, as far as is known.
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
        case .unanswered(mayStand: false), .answered(.reroute), .answered(.refused(.late)):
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
        case .outside:
            self.init(
                .draining,
                "The other nodes have excluded this one; /readyz?verbose says why. Nothing was changed.")
        case .answered(.refused(.unreadable)), .answered(.done):
            self.init(.overloaded, "The node that has this key runs a version that does not support the request.")
        }
    }
}
