import CacheAPI
import Host
import Reactor
import RedisCommands
import Web

// Commands that a cluster runs in several steps if their keys are in different partitions. Transactions and scripts
// cannot use them that way, since other clients get in between the steps.

extension Command {
    var spansPartitions: Bool { Self.spanningNames.contains(name) || BorrowingRun.handles(self) }

    private static let spanningNames: Set<String> = [
        "rename", "renamenx", "copy", "blpop", "brpop", "bzpopmin", "bzpopmax", "lmpop", "zmpop", "blmpop", "bzmpop",
        "xread", "xreadgroup",
    ]
}

extension CommandExecutor {
    /// Runs a command that `spansPartitions`, without blocking. Calls `completion` here, now or later, once.
    func runSpanning(_ command: Command, _ list: ArgumentList, completion: @escaping @Sendable (Reply) -> Void) {
        if BorrowingRun.handles(command) {
            return loop.reply(to: completion) { [self] in try await BorrowingRun.run(command, list, by: self) }
        }
        do throws(CommandError) {
            if let call = try BlockingCall(command.name, list.arguments) {
                let bound = QueuedCommand(command: command, list: list)
                return BlockedCommand(bound, call, client: nil, executor: self, completion: completion).start()
            }
            try transfer(command, list.arguments, completion: completion)
        } catch {
            completion(.error(error))
        }
    }

    /// RENAME, RENAMENX and COPY within one database.
    private func transfer(
        _ command: Command, _ arguments: Arguments, completion: @escaping @Sendable (Reply) -> Void
    ) throws(CommandError) {
        let kind: Transfer.Kind =
            switch command.name {
            case "rename": .moveOver
            case "renamenx": .move
            default: try KeyCommands.copyOptions(arguments).overwrites ? .copyOver : .copy
            }
        let transfer = Transfer(kind: kind, source: arguments.bytes(1), target: arguments.bytes(2))
        let context = context(Requester(caller: .anybody))
        loop.reply(to: completion) {
            let reply = try await TransferRun(transfer: transfer, context: context, needsSource: command.name != "copy")
                .run()
            return kind == .moveOver ? .ok : reply
        }
    }
}
