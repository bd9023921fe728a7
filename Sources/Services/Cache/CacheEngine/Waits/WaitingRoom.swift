import Cluster
package import Reactor

/// The shell around a shard's `WaitTable`. It runs the timer, and answers blocked clients when their waits end. Used on
/// the shard's loop.
///
/// The shard refers to this object only while clients are waiting, so at other times a write costs just one nil check.
/// Changes are checked at the end of the loop's turn. By then a script or transaction is over, so an element that it
/// added and removed again wakes no client.
package final class WaitingRoom {
    /// Called with the index of a target that is ready, or with nil if the wait ended before any target was ready.
    package typealias Answer = (_ target: Int?) -> Void

    private let keyspace: ShardKeyspace
    private let supply: (WaitTarget) -> Int
    private var table = WaitTable()
    private var answers: [WaitTable.ID: Answer] = [:]
    private var timer: LoopTimer?
    private(set) var willWake = false
    private var primaryEpochsLost: Set<PartitionID> = []

    /// The longest that a wait lasts.
    package static let waitTime = WaitTable.waitTime

    /// - Parameter supply: returns how many clients a target could serve now. It must not change anything.
    package init(_ keyspace: ShardKeyspace, supply: @escaping (WaitTarget) -> Int) {
        self.keyspace = keyspace
        self.supply = supply
    }

    package func firstReady(of targets: [WaitTarget]) -> Int? { targets.firstIndex { supply($0) > 0 } }

    /// Waits until one of `targets` is ready, and calls `answer` once, now or later. Any earlier wait with this id
    /// ends.
    ///
    /// - Parameter since: when the client blocked, in milliseconds since 1970.
    package func wait(_ id: UInt64, for targets: [WaitTarget], since: UInt64, answer: @escaping Answer) {
        end(id)
        if let target = firstReady(of: targets) { return answer(target) }
        guard answers[id] == nil, table.insert(id, targets, since: since, now: keyspace.loop.monotonicNow) else {
            return answer(nil)
        }
        answers[id] = answer
        updateHookAndTimer()
    }

    /// Ends the wait with this id and answers it with nil. Does nothing if the wait has already ended.
    package func end(_ id: UInt64) {
        guard answers[id] != nil else { return }
        table.remove(id)
        perform([WaitTable.Wake(id: id, target: nil)])
    }

    /// Schedules a check of the waits for `key` at the end of the turn. It never accesses the shard, which may be in
    /// the middle of a change.
    package func noteChange(of key: Span<UInt8>) {
        if table.noteChange(of: key) { wakeAtEndOfTurn() }
    }

    /// Ends the partition's waits at the end of the turn, because this node is no longer its primary. Replicated
    /// changes wake no waiter on a follower, so the clients have to wait at the new primary.
    func notePrimaryEpochLost(_ partition: PartitionID) {
        primaryEpochsLost.insert(partition)
        wakeAtEndOfTurn()
    }

    private func wakeAtEndOfTurn() {
        guard !willWake else { return }
        willWake = true
        keyspace.loop.atEndOfTurn { [self] in
            willWake = false
            var wakes = table.wake(now: keyspace.loop.monotonicNow, supply: supply)
            if !primaryEpochsLost.isEmpty {
                let lost = primaryEpochsLost
                primaryEpochsLost = []
                wakes += table.expire { lost.contains(keyspace.shard.partition(of: $0)) }
            }
            perform(wakes)
        }
    }

    /// Answers the woken waits. It updates its own state first, because an answer may start another wait.
    private func perform(_ wakes: [WaitTable.Wake]) {
        let due = wakes.map { (answer: answers.removeValue(forKey: $0.id), target: $0.target) }
        updateHookAndTimer()
        for (answer, target) in due { answer?(target) }
    }

    private func updateHookAndTimer() {
        keyspace.box.contents.waitingRoom = table.isEmpty ? nil : self
        guard let wakeAt = table.wakeAt else {
            timer?.stop()
            return
        }
        let now = keyspace.loop.monotonicNow
        timer = timer ?? LoopTimer(loop: keyspace.loop) { [self] in tick() }
        timer?.start(after: wakeAt.since(now))
    }

    private func tick() { perform(table.tick(now: keyspace.loop.monotonicNow, supply: supply)) }
}
