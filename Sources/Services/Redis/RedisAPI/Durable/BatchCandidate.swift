import Reactor
import RedisCommands

/// A command that may join a `DurableBatch`. Connections and REST pipelines both decide that here.
struct BatchCandidate {
    let byteCount: Int
    /// Its first argument is its only key, so binding it only puts a prefix before that.
    let hasOneKey: Bool
    /// Set for a command that could also be pipelined by itself, as GET and SET are. `BatchMix` limits those.
    var plain: CommandPlan?

    /// A shortcut for a command whose only key is its first argument, and known to be within the length limit.
    init?(withOneKey plan: CommandPlan, _ arguments: Arguments) {
        guard CommandExecutor.isShort(arguments) else { return nil }
        byteCount = arguments.byteCount
        hasOneKey = true
        plain = plan.isMeasured ? nil : plan
    }

    /// For any command, as its client sent it.
    init?(_ command: Command, _ arguments: Arguments, by executor: CommandExecutor) {
        guard command.isScript || CommandExecutor.isShort(arguments), executor.runsInOneStep(command, arguments)
        else { return nil }
        let plan = CommandPlan(command)
        if plan.hasOneKey { self.init(withOneKey: plan, arguments) } else { self.init(byteCount: arguments.byteCount) }
    }

    /// For a transaction whose commands are all candidates.
    init(byteCount: Int) {
        self.byteCount = byteCount
        hasOneKey = false
    }
}
