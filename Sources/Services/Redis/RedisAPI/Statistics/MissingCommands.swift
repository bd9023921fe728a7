import Cluster
import Host
import Reactor
import RedisCommands

/// The commands of Redis and its modules that libraries depend on, and that Tribe lacks.
///
/// The list is fixed, so a typing mistake is not reported, and a client cannot make the counts grow. It leaves out the
/// commands that clients and exporters send expecting a failure, such as `CLIENT MAINT_NOTIFICATIONS`.
enum MissingCommands {
    private static let names: Set = [
        "FCALL", "FCALL_RO", "DUMP", "RESTORE", "MIGRATE", "SAVE", "BGSAVE", "BGREWRITEAOF", "WAITAOF", "REPLICAOF",
        "SLAVEOF", "VADD", "VSIM", "XDELEX", "XACKDEL", "CL.THROTTLE", "FT.CREATE", "FT.SEARCH", "FT.AGGREGATE",
        "FT.INFO", "FT._LIST",
    ]
    private static let subcommands: Set = ["FUNCTION LOAD", "FUNCTION RESTORE"]
    /// The other commands of a module are counted together.
    private static let modules = ["FT.", "BF.", "CF.", "CMS.", "TOPK.", "TDIGEST.", "TS.", "GRAPH."]
    private static let wordBytesMax = 32

    /// The name to count a refused call under. Nil if the list does not have it.
    static func name(of arguments: Arguments) -> String? {
        guard arguments.count > 0, arguments[0].count <= wordBytesMax else { return nil }
        let name = arguments.text(0).uppercased()
        if names.contains(name) { return name }
        if let module = modules.first(where: name.hasPrefix) { return module + "*" }

        guard arguments.count > 1, arguments[1].count <= wordBytesMax else { return nil }
        let both = "\(name) \(arguments.text(1).uppercased())"
        return subcommands.contains(both) ? both : nil
    }
}

extension CommandExecutor {
    /// Call it for a command or subcommand that the table does not have.
    func noteUnknown(_ arguments: Arguments, in database: DatabaseID) {
        if let name = MissingCommands.name(of: arguments) { noteMissing(name, in: database) }
    }

    func noteMissing(_ name: String, in database: DatabaseID) {
        let number = node.live.number(of: database)
        redis.tell { $0.missingCommands.count(name, in: number, now: $0.loop.monotonicNow) }
    }
}
