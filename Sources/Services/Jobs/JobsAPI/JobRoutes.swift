package import Host
import Reactor
import Web

// The rows of the route table about jobs.
extension JobService {
    package static let routes: [APIRoute] =
        enqueueRoutes + workerRoutes + jobRoutes + stepRoutes + queueRoutes + keyRoutes + scheduleRoutes
        + recoveryRoutes

    private static let recoveryRoutes: [APIRoute] = [
        APIRoute(Route(.post, "/v1/cluster/jobs/begin", .beginJobs, .anywhere(RecoveryHandlers.begin))),
        APIRoute(Route(.post, "/v1/cluster/jobs/recover", .recoverJobs, .anywhere(RecoveryHandlers.recover))),
        APIRoute(Route(.post, "/v1/cluster/jobs/salvage", .salvageJobs, .anywhere(RecoveryHandlers.salvage))),
        APIRoute(Route(.post, "/v1/cluster/jobs/resume", .resumeJobs, .anywhere(RecoveryHandlers.resume))),
        APIRoute(Route(.post, "/v1/cluster/upgrade/finish", .finishUpgrade, .anywhere(UpgradeHandlers.finish))),
    ]

    private static let key = "/v1/queues/{queue}/limits/{key}"

    private static let keyRoutes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/queues/{queue}/limits", .listLimits, .anywhere(KeyHandlers.list))),
        APIRoute(Route(.get, key, .getLimit, .anywhere(KeyHandlers.get))),
        APIRoute(Route(.put, key, .putLimit, .anywhere(KeyHandlers.put))),
        APIRoute(Route(.delete, key, .deleteLimit, .anywhere(KeyHandlers.delete))),
    ]

    private static let schedule = "/v1/queues/{queue}/schedules/{id}"

    private static let scheduleRoutes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/schedules", .listSchedules, .anywhere(ScheduleHandlers.list))),
        APIRoute(Route(.get, "/v1/schedules/next", .nextTicks, .anywhere(ScheduleHandlers.next))),
        APIRoute(Route(.get, schedule, .getSchedule, .anywhere(ScheduleHandlers.get))),
        APIRoute(Route(.put, schedule, .putSchedule, .anywhere(ScheduleHandlers.put))) { _ in 256 << 10 },
        APIRoute(Route(.delete, schedule, .deleteSchedule, .anywhere(ScheduleHandlers.delete))),
        APIRoute(Route(.post, schedule + "/run", .runSchedule, .anywhere(ScheduleHandlers.run))),
        APIRoute(Route(.post, schedule + "/pause", .pauseSchedule, .anywhere(ScheduleHandlers.pause))),
        APIRoute(Route(.post, schedule + "/resume", .resumeSchedule, .anywhere(ScheduleHandlers.resume))),
    ]

    private static let enqueueRoutes: [APIRoute] = [
        APIRoute(
            Route(.post, "/v1/jobs", .enqueueJob, .anywhere(EnqueueHandlers.one)), bodyMax: EnqueueHandlers.bodyMax),
        APIRoute(
            Route(.post, "/v1/jobs/batch", .enqueueJobs, .anywhere(EnqueueHandlers.many)),
            bodyMax: EnqueueHandlers.batchBodyMax),
    ]

    private static let workerRoutes: [APIRoute] = [
        APIRoute(Route(.post, "/v1/queues/{queue}/lease", .leaseJobs, .anywhere(WorkerHandlers.leaseFromQueue))) { _ in
            WorkerHandlers.leaseBodyMax
        },
        APIRoute(Route(.post, "/v1/lease", .leaseJobsOfQueues, .anywhere(WorkerHandlers.leaseFromQueues))) { _ in
            WorkerHandlers.leaseBodyMax
        },
        APIRoute(Route(.post, "/v1/jobs/settle", .settleJobs, .anywhere(WorkerHandlers.settleMany))) { _ in
            WorkerHandlers.settleBodyMax
        },
        settling("complete", .completeJob, WorkerHandlers.complete),
        settling("fail", .failJob, WorkerHandlers.fail),
        settling("extend", .extendJob, WorkerHandlers.extend),
        settling("release", .releaseJob, WorkerHandlers.release),
    ]

    private static let stepRoutes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/jobs/{id}/steps", .listSteps, .anywhere(StepHandlers.list))),
        settling("step", .saveStep, StepHandlers.save),
        settling("wait", .waitInJob, StepHandlers.wait),
        settling("notify", .notifyJob, StepHandlers.notify),
        APIRoute(
            Route(.post, "/v1/jobs/{id}/children", .spawnChildren, .anywhere(StepHandlers.spawn)),
            bodyMax: EnqueueHandlers.batchBodyMax),
    ]

    private static func settling(
        _ word: String, _ operation: Operation, _ handler: @escaping APIRoute.Handler
    ) -> APIRoute {
        APIRoute(Route(.post, "/v1/jobs/{id}/\(word)", operation, .anywhere(handler))) { _ in
            WorkerHandlers.reportMax
        }
    }

    private static let jobRoutes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/jobs", .listJobs, .anywhere(JobListing.handle))),
        APIRoute(Route(.post, "/v1/jobs/cancel", .cancelTaggedJobs, .anywhere(TaggedJobs.cancel))),
        APIRoute(Route(.post, "/v1/jobs/notify", .notifyTaggedJobs, .anywhere(TaggedJobs.notify))) { _ in
            WorkerHandlers.reportMax
        },
        APIRoute(Route(.get, "/v1/jobs/{id}", .getJob, .anywhere(JobHandlers.get))),
        APIRoute(Route(.get, "/v1/jobs/{id}/log", .getJobLog, .anywhere(LogHandler.handle))),
        APIRoute(Route(.delete, "/v1/jobs/{id}", .deleteJob, .anywhere(JobHandlers.delete))),
        APIRoute(Route(.post, "/v1/jobs/{id}/cancel", .cancelJob, .anywhere(JobHandlers.cancel))),
        APIRoute(Route(.post, "/v1/jobs/{id}/retry", .retryJob, .anywhere(RetryRequest.handler))),
        APIRoute(
            Route(.post, "/v1/jobs/{id}/edit", .editJob, .anywhere(EditHandler.handle)),
            bodyMax: EditHandler.bodyMax),
    ]

    private static let queueRoutes: [APIRoute] = [
        APIRoute(Route(.get, "/v1/queues", .listQueues, .anywhere(QueueListing.handle))),
        APIRoute(Route(.get, "/v1/queues/{queue}", .getQueue, .anywhere(QueueHandlers.get))),
        APIRoute(Route(.get, "/v1/queues/{queue}/times", .getRunTimes, .anywhere(QueueHandlers.runTimes))),
        APIRoute(Route(.get, "/v1/queues/{queue}/sequences", .getSequences, .anywhere(QueueHandlers.sequences))),
        APIRoute(Route(.put, "/v1/queues/{queue}", .putQueue, .anywhere(QueueHandlers.put))),
        APIRoute(Route(.delete, "/v1/queues/{queue}", .deleteQueue, .anywhere(QueueHandlers.delete))),
        APIRoute(Route(.post, "/v1/queues/{queue}/pause", .pauseQueue, .anywhere(QueueHandlers.pause))),
        APIRoute(Route(.post, "/v1/queues/{queue}/resume", .resumeQueue, .anywhere(QueueHandlers.resume))),
        APIRoute(Route(.post, "/v1/queues/{queue}/purge", .purgeQueue, .anywhere(QueueHandlers.purge))),
        APIRoute(Route(.post, "/v1/queues/{queue}/redrive", .redriveQueue, .anywhere(QueueHandlers.redrive))),
    ]
}
