/// The roles that a caller has, or that a route or command requires. Any one of the required roles grants access.
///
/// Roles do not imply one another. Two are automatic: every caller has `open`, and every token has `authenticated`.
package struct Roles: OptionSet, Hashable, Sendable, BitwiseCopyable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) {
        self.rawValue = rawValue
    }

    package static let open = Roles(rawValue: 1 << 0)
    package static let authenticated = Roles(rawValue: 1 << 1)
    package static let read = Roles(rawValue: 1 << 2)
    package static let write = Roles(rawValue: 1 << 3)
    package static let jobs = Roles(rawValue: 1 << 4)
    package static let admin = Roles(rawValue: 1 << 5)
    /// To run scripts. The commands that they call need their own roles too.
    package static let scripts = Roles(rawValue: 1 << 6)

    /// The roles of every caller when there is no tokens file.
    package static let everything: Roles = [.open, .authenticated, .read, .write, .jobs, .admin, .scripts]

    /// Whether these roles include at least one of `demanded`.
    @inline(__always)
    package func satisfy(_ demanded: Roles) -> Bool { rawValue & demanded.rawValue != 0 }
}

/// A role that a token may have by its entry in the tokens file.
package enum RoleName: String, CaseIterable, Sendable {
    case read, write, jobs, admin, scripts

    var role: Roles {
        switch self {
        case .read: .read
        case .write: .write
        case .jobs: .jobs
        case .admin: .admin
        case .scripts: .scripts
        }
    }
}

extension Roles {
    /// The names of these roles, without the automatic ones.
    package var names: [String] { RoleName.allCases.filter { contains($0.role) }.map(\.rawValue) }
}
