import Cluster
import JobEngine

extension JobCommand {
    /// The answer of a partition that has never had a job. Nil if the command needs the partition's file.
    var answerWithoutJobs: JobAnswer? {
        switch self {
        case .enqueue, .many, .configure, .setRules, .fence: nil
        case .schedule(let request): if case .put = request.change { nil } else { .refused(.notFound) }
        case .durable(let call): call.request == .claim ? nil : .refused(.conflict)
        case .setKey(let change): change.setsAnything ? nil : .refused(.notFound)
        case .fire: .timings([])
        case .removeDead, .resume: .changed(count: 0, hasMore: false)
        case .lease: .leased([])
        case .settle(let settlements): .settled(settlements.map { _ in .notFound })
        case .cancel, .retry, .purge, .redrive, .step, .deleteQueue, .edit: .refused(.notFound)
        }
    }
}

extension JobQuery {
    var answerWithoutJobs: JobAnswer {
        switch self {
        case .job, .queue, .key, .keys, .runTimes, .steps, .sequences, .log: .refused(.notFound)
        case .suspect: .changed(count: 0, hasMore: false)
        case .ending: .hasEnded
        case .schedules: .schedules([])
        case .timings: .timings([])
        case .list: .jobs([], next: nil)
        case .search: .found([], next: nil)
        case .queues: .queues([])
        case .filePart: .filePart(JobFilePart())
        case .durable(let call):
            call.request == .figures ? .durable(DurableLogAnswer(DurableLogState())) : .refused(.conflict)
        }
    }
}
