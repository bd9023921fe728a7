/// The identity of a client on any front.
package enum Caller: Sendable {
    /// There is no tokens file: anybody may do everything.
    case anybody
    /// Has shown no token that is valid.
    case stranger
    case token(Token)

    package var roles: Roles {
        switch self {
        case .anybody: .everything
        case .stranger: .open
        case .token(let token): token.roles
        }
    }

    /// The keys and channels that he is bound to; nil: he may have all.
    package var patterns: NamePatterns? {
        switch self {
        case .anybody, .stranger: nil
        case .token(let token): token.hasAllKeys ? nil : token.keys
        }
    }

    /// As CLIENT LIST calls users.
    package var userName: String {
        switch self {
        case .anybody, .stranger: "default"
        case .token(let token): token.name
        }
    }

    /// Takes one use of his token at `now` (monotonic nanoseconds). Not nil: its rate is used up for so many
    /// nanoseconds.
    package func take(now: UInt64) -> UInt64? {
        guard case .token(let token) = self else { return nil }
        return token.limiter?.take(now: now)
    }
}
