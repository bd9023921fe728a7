import Host
import JobEngine
import Reactor
import Web

/// Routes about one job.
enum JobHandlers {
    static let get: APIRoute.Handler = { service, exchange, _ in
        let call = JobCall(service, exchange)
        guard let id = call.jobInPath() else { return }
        let head = exchange.head
        var query = QueryFields(head.query)
        let wait = query.duration("wait", in: JobRanges.wait) ?? 0
        guard query.finish(exchange) else { return }
        exchange.expire(after: call.time + wait)
        JobWatch(call, id, until: exchange.loop.monotonicNow + wait).look()
    }

    static let cancel: APIRoute.Handler = { service, exchange, _ in change(service, exchange) { .cancel($0) } }
    static let retry: APIRoute.Handler = { service, exchange, _ in change(service, exchange) { .retry($0) } }

    private static func change(
        _ service: APIService, _ exchange: HTTPExchange, _ command: @escaping @Sendable (JobID) -> JobCommand
    ) {
        let call = JobCall(service, exchange)
        guard let id = call.jobInPath() else { return }
        call.admit(id) {
            call.run(command(id), in: call.home(of: id)) { answer in
                guard case .job(let details) = answer else { return call.unexpected(answer) }
                call.answer { details.summary.write(to: &$0) }
            }
        }
    }
}

/// Answers with a job once it has settled, or as it is when the time is over. It asks again and again, with growing
/// pauses: a job that others wait for is rare, and most take longer than a pause.
private final class JobWatch: @unchecked Sendable {
    // Used on the loop of the exchange.

    private let call: JobCall
    private let id: JobID
    /// Monotonic milliseconds.
    private let end: UInt64
    private var pause: UInt64 = 20
    private var timer: LoopTimer?

    private static let pauseMax: UInt64 = 500

    init(_ call: JobCall, _ id: JobID, until end: UInt64) { (self.call, self.id, self.end) = (call, id, end) }

    func look() {
        call.ask(.job(id), in: call.home(of: id)) { [self] answer in
            guard case .job(let details) = answer else { return call.unexpected(answer) }
            guard call.admits([details.summary.queue]) else { return }
            let now = call.exchange.loop.monotonicNow
            guard !details.summary.state.isSettled, now < end else { return call.answer { details.write(to: &$0) } }
            lookAgain(after: min(pause, end - now))
            pause = min(pause * 2, Self.pauseMax)
        }
    }

    private func lookAgain(after pause: UInt64) {
        let timer = LoopTimer(loop: call.exchange.loop) { [self] in
            self.timer?.close()
            self.timer = nil
            if call.exchange.isAnswerable { look() }
        }
        timer.start(after: pause)
        self.timer = timer
    }
}
