import Cluster
import Reactor
import RedisCommands
import Replication

// A client's window, in terms of commands with one key. `name` is that key as the client sent it.
extension DurableWindow {
    mutating func admits(_ plan: CommandPlan, _ name: Span<UInt8>, firstUnanswered: Int?) -> Bool {
        admits(
            isRead: plan.has(.readonly), isMeasured: plan.isMeasured, key: XXH3.hash(name, seed: 0),
            firstUnanswered: firstUnanswered)
    }

    /// Notes a command that is submitted by itself.
    mutating func note(_ plan: CommandPlan, _ name: Span<UInt8>, number: Int, firstUnanswered: Int) {
        if plan.has(.readonly) {
            noteRead(number, key: XXH3.hash(name, seed: 0), firstUnanswered: firstUnanswered)
        } else if plan.isMeasured {
            noteMeasuredWrite()
        }
    }
}
