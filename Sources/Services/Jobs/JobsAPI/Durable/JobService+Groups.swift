package import Cluster
import Host
import JobEngine
package import Reactor
import Settings

extension JobService: GroupLog {
    package nonisolated func call(
        _ group: DatabaseID, _ request: GroupRequest, on loop: EventLoop,
        completion: @escaping @Sendable (GroupAnswer?) -> Void
    ) {
        let call = GroupCall(group: group.shown.number, request)
        let partition = call.partition(of: begin.settings.jobPartitions)
        // Epochs and numbers make a repeat harmless, so there is no request id.
        let work: JobForwarder.Work = request.isChange ? .command(.group(call), id: nil) : .query(.group(call))
        let finish: @Sendable (JobReply) -> Void = { reply in
            if case .answer(.group(let answer)) = reply { completion(answer) } else { completion(nil) }
        }
        begin({ _ in work }, partition, loop, GroupRequest.time, finish)
    }
}
