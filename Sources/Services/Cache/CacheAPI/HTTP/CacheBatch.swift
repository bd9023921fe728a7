import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import Web

/// `POST /v1/cache/batch`: runs operations on any keys, and returns one result per operation, in request order.
///
/// The operations are grouped by partition and sent to each partition's primary, so operations on the same key keep
/// their order. `BatchAllowance` limits the total size of the results.
enum CacheBatch {
    static let operationsMax = 1_000

    static let handle: @Sendable (APIService, HTTPExchange, Span<UInt8>) -> Void = {
        service, exchange, body in
        let operations = exchange.readJSON(body) { fields in
            fields.required("operations", .array(of: BatchOperation.shape, countMax: operationsMax))
        }
        guard let operations else { return }
        guard checkRoles(operations, exchange, service) else { return }
        guard let allowance = BatchAllowance(results: operations.count, account: service.node.cache.account) else {
            return exchange.respond(.overloaded, "Not enough memory for this many results right now.")
        }
        runAtPrimaries(operations, exchange, service, allowance)
    }

    /// Checks that the caller has the role for every operation. If not, responds with 403 and returns false. The whole
    /// batch is refused, because roles don't depend on keys.
    private static func checkRoles(
        _ operations: [BatchOperation], _ exchange: HTTPExchange, _ service: APIService
    ) -> Bool {
        guard !service.access.isUnguarded, let token = exchange.caller as? Token else { return true }
        guard let refused = operations.first(where: { !token.roles.contains($0.roles) }) else { return true }
        exchange.respond(.forbidden, APIService.lacks(token, refused.roles.subtracting(token.roles)))
        return false
    }

    struct Numbered: Sendable {
        let number: Int
        let operation: BatchOperation
    }

    struct Rendered: Sendable {
        let number: Int
        let json: [UInt8]
    }
}

extension CacheBatch {
    private static func runAtPrimaries(
        _ operations: [BatchOperation], _ exchange: HTTPExchange, _ service: APIService, _ allowance: BatchAllowance
    ) {
        let requestID = exchange.requestID.text
        let shard = LoopCache.of(service.loop).shard
        let bound = service.boundToken(of: exchange)
        let time = service.requestTime(of: exchange.head) ?? service.node.live.requestTime
        var refused: [Rendered] = []
        var dealt: [PartitionID: [Numbered]] = [:]
        for (number, operation) in operations.enumerated() {
            if let bound, !bound.permits(key: operation.key.span) {
                let result = BatchOperation.result(Problem(.forbidden, APIService.isBound(bound)), requestID)
                refused.append(Rendered(number: number, json: result))
            } else {
                let partition = shard.partition(of: operation.key.span)
                dealt[partition, default: []].append(Numbered(number: number, operation: operation))
            }
        }
        let gathering = Collected<Rendered>(from: dealt.count + 1) { results in
            // Keep the allowance alive, so that the results stay charged to the budget until they are written.
            withExtendedLifetime(allowance) { answer(exchange, results.sorted { $0.number < $1.number }.map(\.json)) }
        }
        gathering.add(refused)
        for (partition, share) in dealt.sorted(by: { $0.key < $1.key }) {
            submit(share, of: partition, requestID, service, allowance, time: time) { gathering.add($0) }
        }
    }

    private static func submit(
        _ share: [Numbered], of partition: PartitionID, _ requestID: String, _ service: APIService,
        _ allowance: BatchAllowance, time: Interval, completion: @escaping @Sendable ([Rendered]) -> Void
    ) {
        let node = service.node
        let callerLoop = service.loop
        let owner = node.loopSet.loops[node.cache.loopIndex(of: partition)]
        owner.executeHereOrThere {
            let coordinator = LoopCache.of(owner).coordinator
            let work = BatchWork(share.map(\.operation), requestID: requestID)
            let isRead = !work.isChange
            coordinator.submit(partition, isRead: isRead, usesLease: isRead, time: time, work) { ending in
                let results = results(of: share.count, ending, requestID, allowance)
                let rendered = zip(share, results).map { Rendered(number: $0.number, json: $1) }
                callerLoop.executeHereOrThere { completion(rendered) }
            }
        }
    }

    private static func results(
        of count: Int, _ ending: Forwarder.Ending, _ requestID: String, _ allowance: BatchAllowance
    ) -> [[UInt8]] {
        guard case .answered(.done(let outcome)) = ending,
            let results = try? BatchWork.results(outcome.bytes, count: count)
        else { return Array(repeating: BatchOperation.result(Problem(ending), requestID), count: count) }
        return results.map { result in
            let more = result.count - BatchAllowance.resultMax
            guard more > 0, let refusal = allowance.reserveBytes(more) else { return result }
            return BatchOperation.result(Problem(refusal), requestID)
        }
    }

    private static func answer(_ exchange: HTTPExchange, _ results: [[UInt8]]) {
        guard exchange.isAnswerable else { return }
        let opening: StaticString = "{\"results\":["
        let closing: StaticString = "]}\n"
        let response = exchange.respond(.ok)
        response.jsonHeaders()
        let brackets = opening.utf8CodeUnitCount + closing.utf8CodeUnitCount
        let count = results.reduce(brackets + max(results.count - 1, 0)) { $0 + $1.count }
        response.finish(count: count) { output in
            output.append(opening)
            for (index, result) in results.enumerated() {
                if index > 0 { output.append(",") }
                output.append(result)
            }
            output.append(closing)
        }
    }
}
