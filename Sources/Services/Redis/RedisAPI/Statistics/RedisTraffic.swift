import Synchronization
import Web

/// The commands and errors of all loops since the node started. Each loop adds its own at its periodic look.
final class RedisTraffic: Sendable {
    private let commands = Atomic<UInt64>(0)
    private let errors = Atomic<UInt64>(0)

    func add(commands newCommands: UInt64, errors newErrors: UInt64) {
        commands.wrappingAdd(newCommands, ordering: .relaxed)
        errors.wrappingAdd(newErrors, ordering: .relaxed)
    }

    /// Empty until there has been traffic, so that other nodes' reports stay short.
    func families(member: String) -> [MetricFamily] {
        let counts = [("commands", commands.load(ordering: .relaxed)), ("errors", errors.load(ordering: .relaxed))]
        guard counts.contains(where: { $0.1 > 0 }) else { return [] }
        var family = MetricFamily(MetricName.respTraffic, .counter, "All Redis commands, and all errors, of a member.")
        for (kind, count) in counts { family.add(count, ("member", member), ("kind", kind)) }
        return [family]
    }
}
