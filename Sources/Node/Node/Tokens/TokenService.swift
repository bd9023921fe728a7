import Cluster
import Host
import Logging
import Reactor
import Web

/// Keeps the tokens of `TokenBook` in force on all loops, and answers `/v1/tokens`.
actor TokenService: NodeService {
    nonisolated let loop: EventLoop
    private let logger: Logger
    private var cluster: NodeCluster?
    /// Nil: there is no tokens file, so everybody may do everything.
    private var file: [TokenEntry]?
    private var records: [RegistryRecord] = []
    private var book: TokenBook?
    private var revokedUses = RevokedTokenUses()

    static let routes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/tokens", .listTokens, .anywhere(list))),
        APIRoute(Route(.post, "/v1/tokens", .addToken, .anywhere(add))),
        APIRoute(Route(.delete, "/v1/tokens/{name}", .revokeToken, .anywhere(revoke))),
    ]

    init(_ start: ServiceStart) {
        loop = start.loopSet.loops[0]
        logger = start.logger
    }

    func start(_ node: NodeContext, _ cluster: NodeCluster) { self.cluster = cluster }

    /// The loops have these already.
    func begin(with file: [TokenEntry]?) {
        self.file = file
        book = file.map { TokenBook(file: $0, []) }
    }

    /// For a node with peers. If it has saved no tokens, it calls none wrong until it has heard those of a peer.
    func awaitPeers() {
        guard let cluster, records.isEmpty else { return }
        // Each loop gets the new tokens before it gets the end of the wait.
        func setMayLackTokens(_ mayLackTokens: Bool) {
            for loop in cluster.node.loopSet.loops {
                loop.executeHereOrThere { LoopParts.of(loop).access.mayLackTokens = mayLackTokens }
            }
        }
        setMayLackTokens(true)
        cluster.registry.peers?.whenInformed = { setMayLackTokens(false) }
    }

    func adopt(file: [TokenEntry]?) {
        self.file = file
        publish()
    }

    func registryChanged(_ view: RegistryView) {
        let latest = TokenBook.records(in: view)
        guard latest != records else { return }
        records = latest
        publish()
    }

    var comparedTexts: [NodeFigures.Compared: String] { [.tokens: book?.valid.map(\.line).sorted().joined() ?? "none"] }

    var diagnostics: [Diagnostic] {
        var diagnostics = (book?.revokedInFile ?? []).map { Diagnostic(.revokedTokenListed, $0) }
        for name in revokedUses.persistent(now: loop.monotonicNow) {
            var diagnostic = Diagnostic(.revokedTokenUsed, name)
            diagnostic.label = ("token", name)
            diagnostics.append(diagnostic)
        }
        if cluster?.registry.isLost == true { diagnostics.append(Diagnostic(.registryLost)) }
        return diagnostics
    }

    static let remedyForTokens = "Ask another node, or edit the tokens file on each node with `tribe token new`."

    /// Nil if this node knows that `caller` may still change tokens. A node without tokens has no caller.
    func refusal(of caller: Token?, remedy: String = remedyForTokens) -> Problem? {
        guard let caller else { return nil }
        guard cluster?.registry.peers?.isCaughtUp == true else {
            return Problem(
                .notCaughtUp, "This node has not heard from enough others to know which tokens are revoked. " + remedy)
        }
        return caller.isRevoked ? Problem(.unauthorized, "The token has been revoked or changed.") : nil
    }

    private func publish() {
        book = file.map { TokenBook(file: $0, records) }
        watchForUses(of: book?.revoked ?? [:])
        cluster?.node.publish(book?.valid) { [logger, count = book?.valid.count] gone in
            guard let count else { return }
            logger.info("tokens reloaded", metadata: ["tokens": "\(count)", "gone": "\(gone.joined(separator: ","))"])
        }
    }

    /// Unknown tokens are ignored, because scanners send those.
    private func watchForUses(of revoked: [String: String]) {
        for loop in cluster?.node.loopSet.loops ?? [] {
            loop.executeHereOrThere { [weak self] in
                LoopParts.of(loop).access.onInvalidToken = { [weak self] digest in
                    guard let name = revoked[digest.hex] else { return }
                    self?.tell { $0.revokedUses.note(name, now: $0.loop.monotonicNow) }
                }
            }
        }
    }
}

// MARK: - Routes

extension TokenService {
    private static let list: APIRoute.Handler = { service, exchange, _ in
        answer(service, exchange) { tokens, _ in try await tokens.tokenListJSON() }
    }

    private static let add: APIRoute.Handler = { service, exchange, body in
        guard let entry = exchange.readJSON(body, TokenEntry.read) else { return }
        // Until gate 15 opens, tokens keep a format without these databases.
        guard entry.database?.isCache != true || service.node.live.sevenStage.isGateOpen else {
            return exchange.respond(
                Problem(.upgradePending, "A token for database 16 or above works after `tribe upgrade finish`."))
        }
        answer(service, exchange) { tokens, caller in try await tokens.changeTokens(by: caller) { try $0.adding(entry) }
        }
    }

    private static let revoke: APIRoute.Handler = { service, exchange, _ in
        guard let match = exchange.match else { preconditionFailure("a token's route without a match") }
        let head = exchange.head
        let name = String(copying: head.path.extracting(match.parameters[0]))
        answer(service, exchange) { tokens, caller in
            try await tokens.changeTokens(by: caller) { try $0.revoking(name) }
        }
    }

    private static func answer(
        _ service: APIService, _ exchange: HTTPExchange,
        _ work: @escaping @Sendable (TokenService, _ caller: Token?) async throws -> [UInt8]
    ) {
        guard exchange.admitsToWholeCluster() else { return }
        let tokens = of(service.node)
        let caller = exchange.caller as? Token
        // Otherwise a token that revokes itself would have this request closed without a response.
        exchange.caller = nil
        exchange.perform {
            let json = try await work(tokens, caller)
            exchange.answer(json: json.span)
        }
    }

    private func requireBook() throws -> TokenBook {
        if let book { return book }
        throw Problem(
            .conflict, "This node asks for no tokens: first set tokensFile, with an entry of `tribe token new`.")
    }

    private func tokenListJSON() throws -> [UInt8] {
        let book = try requireBook()
        var json = JSONWriter()
        json.object { json in
            json.array("items") { json in
                for entry in book.valid.sorted(by: { $0.name < $1.name }) {
                    json.object { json in
                        entry.write(to: &json, withDigest: false)
                        json.member("source", book.isInFile(entry) ? "file" : "added")
                    }
                }
            }
            json.member("next", orNull: nil)
        }
        return json.bytes
    }

    private func changeTokens(by caller: Token?, _ plan: @Sendable (TokenBook) throws -> TokenBook.Change) async throws
        -> [UInt8]
    {
        guard let cluster else { preconditionFailure("a request before the start") }
        // Nothing suspends between the plan and its first key, so two requests cannot revoke the last two admins.
        if let refusal = refusal(of: caller) { throw refusal }
        let change = try plan(try requireBook())
        let author = caller?.name ?? "anonymous"
        var pending: Set<NodeID> = []
        for key in change.keys {
            let outcome = await withCheckedContinuation { waiter in
                cluster.registry.change(key, to: change.value, by: author) { waiter.resume(returning: $0) }
            }
            pending.formUnion(try outcome.pending())
        }
        cluster.node.audit(
            "tokens/" + change.name, by: author,
            change.added.map { entry in { entry.write(to: &$0, withDigest: false) } })
        var json = JSONWriter()
        json.object { $0.member("pending", texts: pending.sorted().map(\.text)) }
        return json.bytes
    }
}
