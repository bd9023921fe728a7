package import Cluster
package import Reactor
import Synchronization

/// The identity and permissions from one entry of the tokens file. Only the token's digest is stored, not the token.
package final class Token: Sendable {
    package let name: String
    package let digest: SHA256Digest
    /// Always includes `open` and `authenticated`.
    package let roles: Roles
    /// The keys and channels that the token is bound to, or nil if it may access all.
    package let keys: NamePatterns?
    package let queues: NamePatterns?
    package let limiter: RateLimiter?
    /// Where its Redis connections and Upstash requests start. It may still choose another one.
    package let database: DatabaseNumber
    /// The token's entry in the file, kept for comparison.
    private let entry: TokenEntry
    private let revoked = Atomic<Bool>(false)

    /// `former` is the same token in the previous table. Its rate limiter carries over if the limit is unchanged.
    init(_ entry: TokenEntry, former: Token? = nil) {
        self.entry = entry
        name = entry.name
        digest = entry.digest
        roles = entry.roles.reduce(into: [.open, .authenticated]) { $0.insert($1.role) }
        keys = entry.keys.map { NamePatterns($0) }
        queues = entry.queues.map { NamePatterns($0) }
        database = entry.database ?? .zero
        if let former, former.limiter?.limit == entry.rate {
            limiter = former.limiter
        } else {
            limiter = entry.rate.map { RateLimiter($0) }
        }
    }

    /// Whether a request that was admitted with `former` may stay open under this token.
    package func keepsRights(of former: Token) -> Bool {
        roles.isSuperset(of: former.roles) && entry.keys == former.entry.keys && entry.queues == former.entry.queues
            && database == former.database
    }

    /// Whether the token may access every key: it is unbound, or bound to `*`.
    package var hasAllKeys: Bool { keys?.meansAll ?? true }
    package var hasAllQueues: Bool { queues?.meansAll ?? true }
    /// An admin that is bound to keys or queues could otherwise give itself the rest.
    package var managesTokens: Bool { roles.satisfy(.admin) && hasAllKeys && hasAllQueues }

    package func permits(key: Span<UInt8>) -> Bool { keys?.contain(key) ?? true }

    package func permits(queue: Span<UInt8>) -> Bool { queues?.contain(queue) ?? true }

    /// Whether checking a command's role is enough. That is not so with key restrictions or a rate limit, nor for a
    /// token that may only write, since some writes also read.
    package var isPlain: Bool { hasAllKeys && limiter == nil && (roles.contains(.read) || !roles.contains(.write)) }

    /// Whether the token's entry has been removed or changed. Readable from any thread.
    package var isRevoked: Bool { revoked.load(ordering: .relaxed) }
    package func revoke() { revoked.store(true, ordering: .relaxed) }

    /// Whether both tokens have equal entries.
    func isSame(as other: Token) -> Bool { entry == other.entry }
}

/// One entry of the tokens file.
package struct TokenEntry: Equatable, Sendable {
    package let name: String
    package let digest: SHA256Digest
    package let roles: [RoleName]
    /// Nil allows all keys.
    package var keys: [String]?
    package var queues: [String]?
    package var rate: RateLimit?
    package var database: DatabaseNumber?

    package init(
        name: String, digest: SHA256Digest, roles: [RoleName], keys: [String]? = nil, queues: [String]? = nil,
        rate: RateLimit? = nil, database: DatabaseNumber? = nil
    ) {
        self.name = name
        self.digest = digest
        self.roles = roles
        self.keys = keys
        self.queues = queues
        self.rate = rate
        self.database = database
    }

    package static func == (left: TokenEntry, right: TokenEntry) -> Bool {
        left.name == right.name && left.digest.bytes == right.digest.bytes && left.roles == right.roles
            && left.keys == right.keys && left.queues == right.queues && left.rate == right.rate
            && left.database == right.database
    }
}
