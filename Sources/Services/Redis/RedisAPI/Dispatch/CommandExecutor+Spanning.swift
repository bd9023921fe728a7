import CacheAPI
import CacheEngine
import Host
import Reactor
import RedisCommands
import Web

// Commands whose keys are in several partitions of a cluster. Other clients get in between their parts or steps.

extension CommandExecutor {
    /// Runs a command as its row's `spread` says, without blocking. Calls `completion` once on this loop, possibly
    /// before returning.
    func runSpread(
        _ command: Command, _ list: ArgumentList, isRead: Bool, under requestContext: RequestContext,
        completion: @escaping @Sendable (Reply) -> Void
    ) {
        do throws(CommandError) {
            switch command.spread {
            case .refuse: throw command.isClusterProbe(list.arguments) ? .clusterProbed : command.crossSlot
            case .split: try runInParts(command, list, isRead: isRead, under: requestContext, completion: completion)
            case .borrow:
                loop.reply(to: completion) { [self] in
                    try await BorrowingRun.run(command, list, by: self, under: requestContext)
                }
            case .transfer(let kind): loop.reply(to: completion) { [self] in try await transfer(kind, list) }
            case .survey:
                guard let call = try BlockingCall(command.name, list.arguments) else { throw command.crossSlot }
                let bound = QueuedCommand(command: command, list: list)
                BlockedCommand(bound, call, client: nil, executor: self, under: requestContext, completion: completion)
                    .start()
            }
        } catch {
            completion(.error(error))
        }
    }

    private func runInParts(
        _ command: Command, _ list: ArgumentList, isRead: Bool, under requestContext: RequestContext,
        completion: @escaping @Sendable (Reply) -> Void
    ) throws(CommandError) {
        guard let split = try CommandSplit(command, list, partitionOf: { shard.partition(of: $0) }) else {
            throw command.crossSlot
        }
        let replies = Collected<(Int, Reply)>(from: split.shares.count) { replies in
            completion(split.join(replies.sorted { $0.0 < $1.0 }.map(\.1)))
        }
        let requestContext = requestContext.runningToItsEnd
        for (index, share) in split.shares.enumerated() {
            let work = CommandWork(command, share.words)
            submit(share.partition, isRead: isRead, usesLease: isRead, work, under: requestContext) {
                replies.add([(index, Reply($0))])
            }
        }
    }

    /// RENAME, RENAMENX and COPY within one database.
    private func transfer(_ kind: Transfer.Kind, _ list: ArgumentList) async throws(CommandError) -> Reply {
        let replaces = kind == .copy ? try KeyCommands.copyOptions(list.arguments).overwrites : false
        let transfer = Transfer(
            kind: replaces ? .copyOver : kind, source: list.arguments.bytes(1), target: list.arguments.bytes(2))
        let context = context(Requester(.unlimited))
        let reply = try await TransferRun(transfer: transfer, context: context, needsSource: kind != .copy).run()
        return kind == .moveOver ? .ok : reply
    }
}
