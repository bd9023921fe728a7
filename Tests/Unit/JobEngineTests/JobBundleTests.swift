import Cluster
import Testing

@testable import JobEngine

struct JobBundleTests {
    private func enqueue(jobs: Int = 1, bytes: Int = 2, key: IdempotencyKey? = nil) -> JobCommand {
        let job = NewJob(type: "send", payload: Array(repeating: 49, count: bytes))
        return .enqueue(EnqueueRequest(queue: "q", jobs: Array(repeating: job, count: jobs), idempotency: key))
    }

    private func settle(_ numbers: Range<UInt64>) -> JobCommand {
        .settle(numbers.map { Settlement(id: JobID(rawValue: $0), token: JobToken(rawValue: 1), outcome: .failure()) })
    }

    private func bundle(_ commands: JobCommand...) -> (bundle: JobBundle, taken: [Bool]) {
        var bundle = JobBundle()
        let taken = commands.map { bundle.add($0) }
        return (bundle, taken)
    }

    @Test func eachEnqueueHasItsOwnOutcomeAndARetryGetsTheSame() throws {
        let jobs = try UpgradedMachine()
        let (key, reused) = (IdempotencyKey(key: "k", body: 1), IdempotencyKey(key: "k", body: 2))
        let all = bundle(enqueue(key: key), enqueue(key: reused), enqueue(jobs: 2), enqueue(key: key)).bundle
        let tries = try (0..<2).map { _ in
            try jobs.transact {
                try jobs.machine.apply(all.command, id: WriteID(high: 1, low: 1), at: jobs.machine.time)
            }
        }
        let answers = all.split(tries[0].with(copies: 2))
        #expect(tries[0] == tries[1] && jobs.count(.ready) == 3)
        #expect(answers[0] == answers[3] && answers[1] == .refused(.keyReused))
        #expect(answers.map(\.copies) == [2, 1, 2, 2])
    }

    @Test func settlementsGetTheirOwnPartOfTheAnswerAndARefusalIsForAll() {
        let all = bundle(settle(1..<3), settle(3..<4)).bundle
        #expect(all.command == settle(1..<4))
        #expect(
            all.split(.settled([.notFound, .cancelled, .leaseLost]))
                == [.settled([.notFound, .cancelled]), .settled([.leaseLost])])
        #expect(all.split(.refused(.busy)) == [.refused(.busy), .refused(.busy)])
    }

    @Test func aBundleHasOneKindAndLimits() {
        #expect(bundle(enqueue()).bundle.command == enqueue())
        #expect(bundle(enqueue(), settle(1..<2), .resume).taken == [true, false, false])
        #expect(bundle(enqueue(jobs: 600), enqueue(jobs: 401), enqueue(jobs: 400)).taken == [true, false, true])
        #expect(bundle(enqueue(bytes: 200_000), enqueue(bytes: 100_000)).taken == [true, false])
    }
}
