import CacheEngine
import Cluster
import Reactor
import RedisCommands

// Commands about keys of other loops: they travel together, and so do their replies.

extension RESPConnection {
    func batch(_ arguments: Arguments, _ place: Int, for owner: Int) {
        let batch = batches[owner] ?? RemoteBatch(version: session.version)
        batches[owner] = batch
        hasBatches = true
        batch.append(arguments, place: place, number: order.appendWaiting())
        hasOrder = true
    }

    /// One for each loop at a time: a batch may have to wait there, and the next must not overtake it.
    func sendBatches() {
        hasBatches = false
        if coordinator != nil { sendPrimaryBatches() }
        if database.isDurable { sendScriptBatch() }
        for owner in batches.indices where !isBatchUnderWay[owner] {
            guard let batch = batches[owner] else { continue }
            batches[owner] = nil
            isBatchUnderWay[owner] = true
            let (shard, home) = (server.executor.cache.shards[owner], connection.loop)
            shard.tellLater { [self] shard in
                batch.run(on: shard) { home.execute { [self] in received(batch, from: owner) } }
            }
        }
    }

    /// The replies of a batch have come.
    fileprivate func received(_ batch: RemoteBatch, from owner: Int) {
        connection.loop.assertInLoop()
        isBatchUnderWay[owner] = false
        if batches[owner] != nil { sendBatches() }
        batch.note(on: self)
        guard connection.isOpen else { return }
        for (index, number) in batch.numbers.enumerated() {
            order.fulfil(number, batch.output, from: batch.marks[index], to: batch.marks[index + 1])
        }
        releaseReplies()
    }

    /// Some of the replies that were waited for are there.
    func releaseReplies() {
        order.release(into: connection.output)
        hasOrder = !order.isEmpty
        if !hasOrder {
            held = nil
            hasWritesUnderWay = false
            if isEnded { return connection.finish() }
        }
        connection.resumeAtEndOfTurn()
    }
}
