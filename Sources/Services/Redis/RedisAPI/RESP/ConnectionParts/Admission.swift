import Web

/// How much of the access check a Redis connection's next command may skip.
///
/// Invariant: `sufficientRoles` is empty unless the caller's roles alone decide. So a token that is not
/// `isPlain`, and input whose writes are refused, send every command through the full check.
struct Admission {
    private(set) var sufficientRoles = Roles.everything
    /// The postponed command has already been charged to the token's rate limit.
    private(set) var hasPaid = false
    /// The decoder has the limits for unauthenticated clients. They stay until the command that logs in has ended.
    private(set) var hasUnauthenticatedLimits = false

    mutating func noteCaller(_ caller: Caller, refusesWrites: Bool) {
        switch caller {
        case _ where refusesWrites: sufficientRoles = []
        case .anybody: sufficientRoles = .everything
        case .unauthenticated: sufficientRoles = .open
        case .token(let token): sufficientRoles = token.isPlain ? token.roles : []
        }
    }

    mutating func noteLimits(areForUnauthenticated: Bool) { hasUnauthenticatedLimits = areForUnauthenticated }

    /// A command has passed the full check. If it has to wait, it comes again, and must not pay twice.
    mutating func noteAdmitted(isPostponed: Bool) { hasPaid = isPostponed }
}
