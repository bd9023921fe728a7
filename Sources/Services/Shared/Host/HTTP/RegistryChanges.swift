package import Cluster
package import Reactor
package import Web

extension HTTPExchange {
    /// The author of a change, for the registry and the audit log: the token's name.
    package var authorName: String { (caller as? Token)?.name ?? "anonymous" }

    /// Refuses a token that is bound to keys or queues. Returns false if it has responded.
    package func admitsToWholeCluster() -> Bool {
        guard let token = caller as? Token, !token.hasAllKeys || !token.hasAllQueues else { return true }
        respond(.forbidden, "This covers all keys and queues: use an admin token that is bound to none.")
        return false
    }
}

extension NodeContext {
    /// Calls `NodeRegistry.logChange` from any loop. Omit `members` to record a deletion.
    package func audit(_ key: String, by author: String, _ members: ((inout JSONWriter) -> Void)? = nil) {
        let value = members.map { members in
            var json = JSONWriter()
            json.object(members)
            return json.bytes
        }
        let first = loopSet.loops[0]
        first.executeHereOrThere { LoopParts.of(first).nodeCluster.registry.logChange(key, value, by: author) }
    }
}

extension APIService {
    /// Changes the registry on behalf of whoever sent the request (see `NodeRegistry.change`). `completion` is called
    /// on this loop with the members that could not be told; any failure is answered here.
    package func changeRegistry(
        _ key: String, to value: [UInt8]?, reason: String = "", until: WallTime? = nil, for exchange: HTTPExchange,
        completion: @escaping @Sendable (_ pending: [NodeID]) -> Void
    ) {
        let callerLoop = loop
        let first = node.loopSet.loops[0]
        let author = exchange.authorName
        first.executeHereOrThere {
            let registry = LoopParts.of(first).nodeCluster.registry
            registry.change(key, to: value, by: author, reason: reason, until: until) { outcome in
                callerLoop.executeHereOrThere {
                    guard exchange.isAnswerable else { return }
                    do throws(Problem) { completion(try outcome.pending()) } catch { exchange.respond(error) }
                }
            }
        }
    }
}

extension RegistryOutcome {
    /// The members that could not be told. Throws if the change has failed.
    package func pending() throws(Problem) -> [NodeID] {
        switch self {
        case .done(let pending): return pending
        case .refused(.keyLength(let max)):
            throw Problem(.invalidKey, "The name is too long: at most \(max) bytes in total.")
        case .refused(.valueLength(let max)):
            throw Problem(.payloadTooLarge, "A setting must not exceed \(ByteSize.render(max)).")
        case .refused(.textLength(let max)): throw Problem(.payloadTooLarge, "The reason must not exceed \(max) bytes.")
        case .refused(.ended): throw Problem(.invalidParameter, "The end time is in the past.")
        case .refused(.full):
            throw Problem(.storageFull, "The maximum number of settings has been reached: delete some first.")
        case .overtaken(let author):
            throw Problem(.conflict, "\(author) changed this at the same time, and their change won.")
        case .notSaved(let reason):
            throw Problem(.storageFull, "The change is in force, but a restart may lose it: \(reason).")
        }
    }
}
