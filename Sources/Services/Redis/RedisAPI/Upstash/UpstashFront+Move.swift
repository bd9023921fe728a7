import CacheEngine
import Cluster
import Host
import Reactor
import RedisCommands
import Web

/// A REST request that waits for the move of databases 1 to 7. See `MoveHold`.
struct HeldRequest {
    let exchange: HTTPExchange
    let body: [UInt8]
    /// The charge for `body`.
    let memory: ArrivingMemory
    /// Until its deadline, which the wait does not count against.
    let timeLeft: Interval
    let heldUntil: MonotonicTime
}

extension UpstashFront {
    /// Whether the command that was read has to wait.
    func isCommandHeld(_ exchange: HTTPExchange, in number: DatabaseNumber) -> Bool {
        guard executor.part.resp.move.isActive else { return false }
        let list = reader.words
        return isHeld(list.arguments, of: exchange, in: number)
    }

    /// Also notes the use of an old number.
    private func isHeld(_ arguments: Arguments, of exchange: HTTPExchange, in number: DatabaseNumber) -> Bool {
        let resp = executor.part.resp
        guard arguments.count > 0, let command = try? executor.table.resolve(arguments) else { return false }
        // The dashboard follows the listing, which has the old numbers.
        if command.reachesKeys, resp.move.notesUse(of: number), isCounted(exchange) {
            resp.move.noteUse(
                of: number, from: exchange.peerAddress?.host, by: caller(of: exchange), now: executor.loop.monotonicNow)
        }
        return resp.move.holds(command, arguments, in: number)
    }

    func isHeld(_ batch: ArgumentBatch, of exchange: HTTPExchange, in number: DatabaseNumber) -> Bool {
        executor.part.resp.move.isActive && (0..<batch.count).contains { isHeld(batch[$0], of: exchange, in: number) }
    }

    func hold(_ exchange: HTTPExchange, body: Span<UInt8>) throws(CommandError) {
        let memory = ArrivingMemory(executor.cache.account)
        guard memory.grow(to: body.count) else { throw .outOfMemory }
        let now = executor.loop.monotonicNow
        let until = resumed?.heldUntil ?? now + MoveHold.timeMax
        guard now < until else { throw .moving }

        held.append(
            HeldRequest(
                exchange: exchange, body: [UInt8](span: body), memory: memory, timeLeft: exchange.deadline.since(now),
                heldUntil: until))
        exchange.expireLater(by: until.since(now) + .seconds(1))
    }

    /// Runs the held requests in the order of their arrival, or holds them again.
    func resumeHeld() {
        for request in exchange(&held, with: []) where request.exchange.isAnswerable {
            // A client that has given up repeats its request, so this one would run twice.
            guard !request.exchange.isClientLeaving else {
                answerError(request.exchange, .moving)
                continue
            }
            resumed = request
            request.exchange.expire(after: request.timeLeft)
            respond(to: request.exchange, body: request.body.span)
        }
        resumed = nil
    }

    func endLongHolds() {
        if let first = held.first, executor.loop.monotonicNow >= first.heldUntil { resumeHeld() }
    }

    /// Call it after a request has begun, so that the node can tell when it is quiet.
    func noteBegun(_ exchange: HTTPExchange) {
        let stage = executor.part.resp.move.record.stage
        guard stage == .cache || stage == .waiting, exchange.isAnswerable else { return }
        unsettled.append((exchange, exchange.startedAt))
    }

    /// Whether each request from before the node closed is answered or past its deadline.
    var isSettled: Bool {
        forgetSettled()
        return unsettled.isEmpty
    }

    /// The loop reuses exchanges, so one that has another start belongs to another request.
    func forgetSettled() { unsettled.removeAll { $0.exchange.startedAt != $0.startedAt || !$0.exchange.isAnswerable } }
}
