package import Host
package import Reactor
package import Web

/// Deletes the log of channels at the end of a restore. A listener would otherwise resume across the lost events, and
/// grants that were revoked after the backup would count again.
package final class ChannelRestore: RestoreSink {
    private let node: NodeContext

    /// How long the restored database may take to load, and the pause between two tries.
    private static let loadTimeMax = Interval.minutes(1)
    private static let retryTime = Interval.milliseconds(100)

    package init(_ node: NodeContext) { self.node = node }

    package func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void) { completion(nil) }

    package func finish(completion: @escaping (Problem?) -> Void) {
        let loop = node.loopSet.loops[0]
        loop.run { [completion = LoopBound(completion, on: loop)] in
            let problem = await ChannelRestore.deleteLog(on: loop)
            completion.value(problem)
        }
    }

    package func write(to json: inout JSONWriter) {}

    private static func deleteLog(on loop: EventLoop) async -> Problem? {
        let deadline = loop.monotonicNow + loadTimeMax
        while loop.monotonicNow < deadline {
            if (try? await ChannelStore(on: loop).delete()) != nil { return nil }
            await loop.sleep(for: retryTime)
        }
        let command = "DEL " + ChannelStore.keys.joined(separator: " ")
        return Problem(
            .conflict, "The data is restored, but database 15 does not answer yet. Once it does, run there: \(command)")
    }
}
