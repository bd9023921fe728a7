import Reactor
package import Web

extension NodeContext {
    /// Puts other tokens in force on every loop, and calls `completion` on the first when all have them, with the names
    /// of those that are gone. From any thread.
    ///
    /// A token that is gone is revoked at once: no loop lets it in, whichever table it has yet. One whose entry says
    /// something else now is revoked when every loop has the new entry, so that its holder is let in all the time.
    package func publish(_ entries: [TokenEntry]?, completion: @escaping @Sendable (_ gone: [String]) -> Void) {
        let first = group.loops[0]
        first.executeHereOrThere { [self] in
            let access = LoopParts.of(first).access
            let former = access.tokens
            let table = entries.map { TokenTable($0, former: former) }
            // Now, so that another table that is published meanwhile takes the place of this one.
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
            first.run { [group] in
                _ = await group.gather { LoopParts.of($0).adopt(table) }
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
            guard let token = caller as? Token, case .stranger = access.renewed(.token(token)) else { return false }
            return true
        }
    }
}
