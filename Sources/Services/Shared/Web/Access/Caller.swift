/// The identity of a client on any front.
package enum Caller: Sendable {
    /// There is no tokens file: anybody may do everything.
    case anybody
    /// The client has not presented a valid token.
    case unauthenticated
    case token(Token)

    package var roles: Roles {
        switch self {
        case .anybody: .everything
        case .unauthenticated: .open
        case .token(let token): token.roles
        }
    }

    /// The keys and channels that the caller is bound to, or nil if it may access all.
    package var patterns: NamePatterns? {
        switch self {
        case .anybody, .unauthenticated: nil
        case .token(let token): token.hasAllKeys ? nil : token.keys
        }
    }

    /// The user name that CLIENT LIST shows.
    package var userName: String {
        switch self {
        case .anybody, .unauthenticated: "default"
        case .token(let token): token.name
        }
    }

    /// Counts one use against the token's rate limit at `now` (monotonic nanoseconds). Returns nil if the use is
    /// allowed, and otherwise the nanoseconds to wait.
    package func acquirePermit(now: UInt64) -> UInt64? {
        guard case .token(let token) = self else { return nil }
        return token.limiter?.acquire(now: now)
    }
}
