import Cluster
import Reactor

/// The shell around a shard's `WaitTable`: its timer, and the answers to waits. Used on the shard's loop.
///
/// The shard refers to the room only while it has waits, so other writes pay for one comparison. Changes are checked at
/// the end of the turn. By then a script or transaction is over, so an element that it added and removed again wakes no
/// client.
package final class WaitingRoom {
    /// Gets the position of a target that is ready, or nil if the wait ended without one.
    package typealias Answer = (_ target: Int?) -> Void

    private let keyspace: ShardKeyspace
    private let supply: (WaitTarget) -> Int
    private var table = WaitTable()
    private var answers: [WaitTable.ID: Answer] = [:]
    private var timer: LoopTimer?
    private var willWake = false
    private var reignsLost: Set<PartitionID> = []

    /// The longest that a wait lasts, in milliseconds.
    package static let waitTime = WaitTable.waitTime

    /// - Parameter supply: how many clients a target could serve now. It must not change anything.
    package init(_ keyspace: ShardKeyspace, supply: @escaping (WaitTarget) -> Int) {
        self.keyspace = keyspace
        self.supply = supply
    }

    package func firstReady(of targets: [WaitTarget]) -> Int? { targets.firstIndex { supply($0) > 0 } }

    /// Calls `answer` once, now or later. An earlier wait with this id ends.
    ///
    /// - Parameter since: when the client blocked, in milliseconds since 1970.
    package func wait(_ id: UInt64, for targets: [WaitTarget], since: UInt64, answer: @escaping Answer) {
        end(id)
        if let target = firstReady(of: targets) { return answer(target) }
        guard answers[id] == nil, table.insert(id, targets, since: since, now: keyspace.loop.monotonicNow) else {
            return answer(nil)
        }
        answers[id] = answer
        settle()
    }

    /// Answers the wait with nil, if it is still here.
    package func end(_ id: UInt64) {
        guard answers[id] != nil else { return }
        table.remove(id)
        perform([WaitTable.Wake(id: id, target: nil)])
    }

    /// Schedules a check of the waits for `key` at the end of the turn. Never touches the shard, which may be
    /// mid-change.
    package func noteChange(of key: Span<UInt8>) {
        if table.noteChange(of: key) { wakeAtEndOfTurn() }
    }

    /// Replicated changes wake no waiter on a follower, so the partition's waits have to move to the new primary.
    func noteReignLost(_ partition: PartitionID) {
        reignsLost.insert(partition)
        wakeAtEndOfTurn()
    }

    private func wakeAtEndOfTurn() {
        guard !willWake else { return }
        willWake = true
        keyspace.loop.atEndOfTurn { [self] in
            willWake = false
            var wakes = table.wake(now: keyspace.loop.monotonicNow, supply: supply)
            if !reignsLost.isEmpty {
                let lost = reignsLost
                reignsLost = []
                wakes += table.expire { lost.contains(keyspace.shard.partition(of: $0)) }
            }
            perform(wakes)
        }
    }

    /// Answers the woken waits. It updates its own state first, because an answer may start another wait.
    private func perform(_ wakes: [WaitTable.Wake]) {
        let due = wakes.map { (answer: answers.removeValue(forKey: $0.id), target: $0.target) }
        settle()
        for (answer, target) in due { answer?(target) }
    }

    private func settle() {
        keyspace.box.contents.waitingRoom = table.isEmpty ? nil : self
        guard let wakeAt = table.wakeAt else {
            timer?.stop()
            return
        }
        let now = keyspace.loop.monotonicNow
        timer = timer ?? LoopTimer(loop: keyspace.loop) { [self] in tick() }
        timer?.start(after: wakeAt - min(wakeAt, now))
    }

    private func tick() { perform(table.tick(now: keyspace.loop.monotonicNow, supply: supply)) }
}
