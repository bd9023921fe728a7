import Reactor
package import Web

extension NodeContext {
    /// Replaces the tokens on every loop. Once all loops have them, calls `completion` on the first loop with the names
    /// of the removed tokens. Callable from any thread.
    ///
    /// A removed token is revoked at once, so even a loop that still has the old table refuses it. A changed token is
    /// revoked only when every loop has its new entry, so that its holder is never locked out.
    package func publish(_ entries: [TokenEntry]?, completion: @escaping @Sendable (_ gone: [String]) -> Void) {
        let first = loopSet.loops[0]
        first.executeHereOrThere { [self] in
            let access = LoopParts.of(first).access
            let former = access.tokens
            let table = entries.map { TokenTable($0, former: former) }
            // Adopt it here at once, so that a table that is published in the meantime builds on this one.
            access.adopt(table)

            var gone: [Token] = []
            var changed: [Token] = []
            for token in former?.tokens ?? [] {
                guard let present = table?.token(known: token.digest) else {
                    token.revoke()
                    gone.append(token)
                    continue
                }
                if present !== token { changed.append(token) }
            }

            let names = gone.map(\.name)
            let superseded = changed
            first.run { [loopSet] in
                _ = await loopSet.gather { LoopParts.of($0).adopt(table) }
                for token in superseded { token.revoke() }
                completion(names)
            }
        }
    }
}

extension LoopParts {
    fileprivate func adopt(_ tokens: TokenTable?) {
        access.adopt(tokens)
        for part in services { part.tokensChanged() }
        let access = access
        api.loop.closeWaitingRequests { caller in
            guard let token = caller as? Token else { return false }
            return switch access.renewed(.token(token)) {
            case .unauthenticated: true
            case .anybody: false
            case .token(let renewed): !renewed.keepsRights(of: token)
            }
        }
    }
}
