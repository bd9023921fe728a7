package import Reactor

/// Access control for one loop: the valid tokens, and the checks that all fronts make. Used only on its loop.
///
/// A new table is sent to every loop and swapped in whole (`NodeContext.publish`). A token that is held elsewhere, by a
/// connection or a request in flight, is checked with `Token.isRevoked`.
package final class LoopAccess {
    /// Nil if there is no tokens file, in which case everyone has full access.
    package private(set) var tokens: TokenTable?
    /// Whether the cluster may have tokens that this node has never heard of, as on a server that was replaced.
    package var mayLackTokens = false
    /// Whether this node has lost its registry, and so cannot tell which tokens are revoked.
    package var mayLackRevocations = false
    /// Hears the digest of each token that is used although it is not valid.
    package var onInvalidToken: (SHA256Digest) -> Void = { _ in }
    private let failures: FailedLogins

    package init(tokens: TokenTable?, failures: FailedLogins) {
        self.tokens = tokens
        self.failures = failures
    }

    package func adopt(_ tokens: TokenTable?) { self.tokens = tokens }

    /// Everybody may do everything.
    @inline(__always)
    package var isUnguarded: Bool { tokens == nil }

    /// The identity of a client that has not presented a token.
    package var newcomer: Caller { isUnguarded ? .anybody : .unauthenticated }

    /// Whether a connection can have this user name. Clients without a token are `default`.
    package func isUser(_ name: String) -> Bool {
        name == "default" || tokens?.tokens.contains { $0.name == name } ?? false
    }

    package static let unsureText = "This node has not heard the cluster's tokens from another node yet. Try another."

    package enum Login {
        case token(Token)
        case wrong
        /// See `mayLackTokens` and `mayLackRevocations`. The client should try another node.
        case unsure
        /// Too many logins from this address have failed. Carries the seconds to wait.
        case tooMany(UInt64)
    }

    /// Authenticates a token. Requires a tokens file.
    package func login(_ presented: Span<UInt8>, from address: @autoclosure () -> SocketAddress?) -> Login {
        if let token = tokens?.token(presented: presented), !token.isRevoked {
            return mayLackRevocations ? .unsure : .token(token)
        }
        if presented.count <= TokenTable.lengthMax { onInvalidToken(SHA256Digest(of: presented)) }
        let failure = failed(from: address())
        return mayLackTokens || mayLackRevocations ? .unsure : failure
    }

    /// Counts a failed login.
    package func failed(from address: SocketAddress?) -> Login {
        let seconds = EventLoop.nanoseconds / 1_000_000_000
        return failures.note(address?.network ?? 0, now: seconds).map { .tooMany($0) } ?? .wrong
    }

    /// Looks `caller` up again after the token table has been replaced.
    package func renewed(_ caller: Caller) -> Caller {
        switch caller {
        case .anybody, .unauthenticated: newcomer
        case .token(let token): tokens?.token(known: token.digest).map { .token($0) } ?? newcomer
        }
    }
}

// MARK: - HTTP

extension LoopAccess {
    /// The result of authenticating an HTTP request.
    package enum Requester {
        case token(Token)
        case missing
        case wrong
        case unsure
        case tooMany(UInt64)
    }

    /// Authenticates a request. `extra` is a token that it carries outside `Authorization`. Requires a tokens file.
    package func requester(of exchange: HTTPExchange, extra: [UInt8]? = nil) -> Requester {
        let head = exchange.head
        if let field = head[.authorization], let start = Self.startOfToken(in: field) {
            return requester(exchange, field.extracting(start...))
        }
        if let extra { return requester(exchange, extra.span) }
        return .missing
    }

    private func requester(_ exchange: HTTPExchange, _ presented: Span<UInt8>) -> Requester {
        if let memory = exchange.memory as? RememberedLogin, !memory.token.isRevoked {
            let known = memory.presented
            if known.span.isEqualInConstantTime(to: presented) { return .token(memory.token) }
        }
        switch login(presented, from: exchange.peerAddress) {
        case .token(let token):
            exchange.memory = RememberedLogin(token: token, presented: [UInt8](span: presented))
            return .token(token)
        case .wrong: return .wrong
        case .unsure: return .unsure
        case .tooMany(let seconds): return .tooMany(seconds)
        }
    }

    /// Whether the request has a bearer token, valid or not. A URL's user and password make another scheme.
    package static func namesBearer(_ head: HTTPRequestHead) -> Bool {
        guard let field = head[.authorization] else { return false }
        return field.extracting(first: "bearer".utf8.count).isEqualIgnoringCase(to: "bearer")
    }

    /// Returns the offset of the token after `Bearer` (RFC 6750 §2.1, case-insensitive).
    private static func startOfToken(in field: Span<UInt8>) -> Int? {
        let scheme = 6
        guard field.count > scheme + 1, field[scheme] == UInt8(ascii: " "),
            field.extracting(first: scheme).isEqualIgnoringCase(to: "bearer")
        else { return nil }
        var start = scheme
        while start < field.count, field[start] == UInt8(ascii: " ") { start += 1 }
        return start
    }

    /// The caller that was authenticated for this request, or `.unauthenticated` if its token has since been revoked.
    package func caller(of exchange: HTTPExchange) -> Caller {
        guard !isUnguarded else { return .anybody }
        guard let token = exchange.caller as? Token, !token.isRevoked else { return .unauthenticated }
        return .token(token)
    }
}

/// The token of a connection's latest request. The next request usually has the same one, which saves hashing it.
private final class RememberedLogin {
    let token: Token
    let presented: [UInt8]

    init(token: Token, presented: [UInt8]) {
        self.token = token
        self.presented = presented
    }
}
