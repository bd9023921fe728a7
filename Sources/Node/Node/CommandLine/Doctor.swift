import Client
import Cluster
import JobsAPI
import Reactor
import Settings

/// The machine's resources, as found by `tribe doctor`.
struct HostFacts {
    /// Descriptors that a process may open at most.
    var descriptorMax: Int
    /// Bytes of memory that the process may use.
    var memoryLimit: Int
    var cores: Int
    /// `vm.overcommit_memory` is 2: addresses count as memory.
    var refusesOvercommit: Bool
    /// Milliseconds since 1970.
    var wallMilliseconds: Int64
    /// Nil: the kernel does not say.
    var isClockSynchronised: Bool?
    /// By address, as the settings have it: why it cannot be listened on.
    var portErrors: [(address: String, reason: String)]
    /// By address: the id of this cluster's node that is listening there.
    var portHolders: [String: String] = [:]
    var libraries: [(name: String, version: String)]
    /// Why the peers' secret cannot be read; nil: it can, or there is none.
    var secretError: String?
    /// See `HostFile.Status.privateMode`.
    var secretMode = "600"
    /// The node's host in the roster, if it is a loopback address on this machine alone; see `ListeningAddresses`.
    var ownName: (host: String, address: String)?
    /// Other nodes of the roster, with why their peer port cannot be reached from here; nil: it can.
    var peers: [(id: NodeID, fault: String?)] = []
    /// Why `jobs.push.keysFile` cannot be used.
    var pushKeysError: String?
    var hasTimeZones = true
    /// Job files that were set aside as damaged, and whether their partitions have a file again.
    var damagedJobFiles: [(path: String, isReplaced: Bool)] = []
    /// Job files that are missing although their logs are there.
    var missingJobFiles: [String] = []
}

extension NodeSettings {
    /// Where the node listens: HTTP, the Redis protocol, and the other nodes if there are any.
    var listeningAddresses: [String] {
        [http, resp] + [ownNode?.peerAddress].compactMap(\.self)
    }
}

/// Finds the problems that a node with these settings would have on this machine, and suggests a fix for each.
struct Doctor: Equatable {
    enum Severity: String {
        case ok, warning, fault
    }

    struct Check: Equatable {
        let severity: Severity
        let subject: String
        let detail: String
        /// Empty: nothing is to be done.
        var fix = ""
    }

    private(set) var diagnostics: [Check] = []

    /// No error; warnings may be.
    var isWell: Bool { diagnostics.allSatisfy { $0.severity != .fault } }

    /// Descriptors for listeners, loops, files and links, beside the clients'.
    private static let descriptorsOwn = 200
    /// The cache's part of the memory beyond which connections and the rest have too little: four fifths.
    private static let memoryShareMax = 80
    /// 2024: no clock that was ever set is before it.
    private static let wallMin: Int64 = 1_704_067_200_000
    private static let versionsMin = [
        "libuv": [1, 44], "http_parser": [2, 9], "xxHash": [0, 8], "libcurl": [7, 85], "OpenSSL": [3, 0],
    ]

    init(_ settings: NodeSettings, on host: HostFacts) {
        diagnostics = [
            Self.descriptors(settings, host), Self.memory(settings, host), Self.overcommit(host),
            Self.loops(settings, host), Self.clock(host),
        ]
        diagnostics += Self.ports(settings, host)
        if let ownName = host.ownName { diagnostics.append(Self.diagnostic(of: ownName)) }
        if !settings.roster.isEmpty { diagnostics.append(Self.secret(settings, host)) }
        diagnostics += Self.jobs(settings, host)
        diagnostics += Self.jobFiles(host)
        diagnostics += host.peers.map(Self.peer)
        diagnostics += host.libraries.map(Self.library)
    }

    private static func descriptors(_ settings: NodeSettings, _ host: HostFacts) -> Check {
        // The connection limit applies to each of the two protocols.
        let needed = 2 * settings.limits.connections + descriptorsOwn
        let detail = "the limit is \(host.descriptorMax); limits.connections needs \(needed)"
        guard host.descriptorMax < needed else {
            return Check(severity: .ok, subject: "open files", detail: detail)
        }
        let severity = host.descriptorMax < needed / 2 ? Severity.fault : .warning
        return Check(
            severity: severity, subject: "open files", detail: detail,
            fix:
                "raise it (`ulimit -Hn \(needed)`, or LimitNOFILE=\(needed) in the unit) or lower limits.connections"
        )
    }

    private static func memory(_ settings: NodeSettings, _ host: HostFacts) -> Check {
        let detail = "\(ByteText.rounded(settings.memory)) for the cache, out of \(ByteText.rounded(host.memoryLimit))"
        guard settings.memory > host.memoryLimit / 100 * memoryShareMax else {
            return Check(severity: .ok, subject: "memory", detail: detail)
        }
        return Check(
            severity: settings.memory > host.memoryLimit ? .fault : .warning, subject: "memory", detail: detail,
            fix: "set cache.memory to at most \(memoryShareMax)%, or give the machine or container more memory")
    }

    private static func overcommit(_ host: HostFacts) -> Check {
        guard host.refusesOvercommit else {
            return Check(severity: .ok, subject: "addresses", detail: "reserving them takes no memory")
        }
        return Check(
            severity: .warning, subject: "addresses",
            detail: "vm.overcommit_memory is 2, so reserved addresses count as memory",
            fix: "set vm.overcommit_memory to 0 or 1, or raise vm.overcommit_ratio")
    }

    private static func loops(_ settings: NodeSettings, _ host: HostFacts) -> Check {
        let detail = "\(settings.loops) loops on \(host.cores) cores"
        guard settings.loops > host.cores else { return Check(severity: .ok, subject: "loops", detail: detail) }
        return Check(
            severity: .warning, subject: "loops", detail: detail,
            fix: "set loops to \(host.cores): more loops than cores slow each other down")
    }

    private static func clock(_ host: HostFacts) -> Check {
        guard host.wallMilliseconds >= wallMin else {
            return Check(
                severity: .fault, subject: "clock",
                detail: "it shows \(Timestamp(milliseconds: host.wallMilliseconds))",
                fix: "set the clock: expiry and the order of writes depend on it")
        }
        guard host.isClockSynchronised == false else {
            return Check(severity: .ok, subject: "clock", detail: "it is synchronised")
        }
        return Check(
            severity: .warning, subject: "clock", detail: "it is not synchronised",
            fix: "run chrony or systemd-timesyncd: a node whose clock is off by 500 ms is excluded")
    }

    private static func ports(_ settings: NodeSettings, _ host: HostFacts) -> [Check] {
        settings.listeningAddresses.map { address in
            guard let fault = host.portErrors.first(where: { $0.address == address }) else {
                let state = host.portHolders[address].map { "held by the running node \($0)" } ?? "free"
                return Check(severity: .ok, subject: "port", detail: "\(address) is \(state)")
            }
            return Check(
                severity: .fault, subject: "port", detail: "\(address): \(fault.reason)",
                fix: "stop the program that uses it (`ss -ltnp`), or choose another port")
        }
    }

    private static func diagnostic(of ownName: (host: String, address: String)) -> Check {
        Check(
            severity: .warning, subject: "own name",
            detail: "\(ownName.host) is \(ownName.address) on this machine: the node will listen on all addresses",
            fix: "to listen on a single address, put it into the roster, or map the name to it in /etc/hosts")
    }

    private static func peer(_ peer: (id: NodeID, fault: String?)) -> Check {
        guard let fault = peer.fault else {
            return Check(severity: .ok, subject: "peer", detail: "\(peer.id) can be reached")
        }
        return Check(
            severity: .warning, subject: "peer", detail: "\(peer.id): \(fault)",
            fix: "a node that cannot reach the others serves alone, and they do not see what it stores")
    }

    private static func jobs(_ settings: NodeSettings, _ host: HostFacts) -> [Check] {
        let keys = settings.jobs.pushKeysFile.map { path in
            Check(
                severity: host.pushKeysError == nil ? .ok : .fault, subject: "push keys",
                detail: host.pushKeysError ?? "only its owner can read \(path)",
                fix: host.pushKeysError == nil ? "" : PushKeys.recipe)
        }
        let zones = Check(
            severity: .warning, subject: "time zones", detail: "there are none, so schedules can only use UTC",
            fix: "install the package tzdata")
        return [keys, host.hasTimeZones ? nil : zones].compactMap(\.self)
    }

    private static func jobFiles(_ host: HostFacts) -> [Check] {
        let damaged = host.damagedJobFiles.map { path, isReplaced in
            Check(
                severity: isReplaced ? .warning : .fault, subject: "job files",
                detail: "\(path) was set aside, and its partition has \(isReplaced ? "a" : "no") new file",
                fix: isReplaced
                    ? "check the disk, and remove the file if you miss no jobs"
                    : "check the disk. Another node sends a new replica; if none has one: tribe jobs salvage")
        }
        let missing = host.missingJobFiles.map { path in
            Check(
                severity: .fault, subject: "job files", detail: "\(path) is missing, although its log is there",
                fix: "put it back while the node is stopped, or see docs/job-store.md")
        }
        return damaged + missing
    }

    private static func secret(_ settings: NodeSettings, _ host: HostFacts) -> Check {
        guard let path = settings.secretFile else {
            let isLocal = settings.roster.allSatisfy(\.isLoopback)
            return Check(
                severity: isLocal ? .ok : .warning, subject: "secret",
                detail: isLocal ? "not needed: all nodes are on this machine" : "none is set",
                fix: isLocal
                    ? ""
                    : "name a file with a secret in secretFile; without it, anyone who connects can join the cluster")
        }
        guard let fault = host.secretError else {
            return Check(severity: .ok, subject: "secret", detail: "only its owner can read \(path)")
        }
        return Check(
            severity: .fault, subject: "secret", detail: fault,
            fix: "chmod \(host.secretMode) \(path); one secret per line")
    }

    private static func library(_ library: (name: String, version: String)) -> Check {
        let subject = library.name
        let numbers = library.version.split { !$0.isNumber }.compactMap { Int($0) }
        guard let least = versionsMin[library.name], numbers.lexicographicallyPrecedes(least) else {
            return Check(severity: .ok, subject: subject, detail: library.version)
        }
        let wanted = least.map(String.init).joined(separator: ".")
        return Check(
            severity: .fault, subject: subject, detail: "\(library.version) is too old",
            fix: "install \(wanted) or newer (scripts/install does)")
    }
}
