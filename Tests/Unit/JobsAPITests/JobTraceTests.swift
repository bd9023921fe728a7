import Reactor
import TestSupport
import Testing

@testable import JobEngine
@testable import JobsAPI

struct JobTraceTests {
    private static let text = #"{"traceparent":"00-ab-cd-01","baggage":"a=\"<script>\""}"#
    private static let tag = "tribe:trace:" + text
    private let trace = JobTrace(Self.text.utf8.span)!

    private func job(tags count: Int, followUp: NewJob? = nil) -> NewJob {
        var job = NewJob(type: "a", payload: [49])
        job.tags = (0..<count).map { "t\($0)" }
        guard let followUp else { return job }
        job.plan = JobPlan()
        job.plan?.followUps = [FollowUp(on: .dead, followUp)]
        return job
    }

    @Test(arguments: [
        "", "{}", "[]", "null", #""a""#, #"{"a":1}"#, #"{"a":null}"#, #"{"a":"b""#, #"{"a":"b"} x"#, #"{"a":"é"}"#,
        "{\"a\":\t\"b\"}", #"{"a":"\ud800"}"#, #"{"a":"\#(String(repeating: "x", count: 993))"}"#,
    ])
    func anInvalidHeaderIsNoTraceAndSuchATagStaysVisible(text: String) {
        #expect(JobTrace(text.utf8.span) == nil)
        let split = JobTrace.split(["tribe:trace:" + text, "b"])
        #expect(split.trace == nil && split.tags.count == 2)
    }

    @Test func aThousandBytesFit() {
        let text = #"{"a":"\#(String(repeating: "x", count: 992))"}"#
        #expect(text.utf8.count == 1_000 && JobTrace(text.utf8.span) != nil)
    }

    @Test func onlyTheFirstTagIsATraceAndItIsEncodedAgain() throws {
        #expect(JobTrace.split(["a", Self.tag]).trace == nil)
        let split = JobTrace.split([#"tribe:trace: { "a" : "\u0022}" } "#, "b"])
        var json = JSONWriter()
        json.object(try #require(split.trace).write)
        #expect(String(decoding: json.bytes, as: UTF8.self) == #"{"trace":{"a":"\"}"}}"#)
        #expect(split.tags == ["b"])
    }

    @Test(arguments: 7...9)
    func noJobGetsMoreTagsThanItsEntryMayHave(count: Int) throws {
        var parent = job(tags: count + 1, followUp: job(tags: count))
        var child = job(tags: count)
        trace.attach(to: &parent, as: .enqueued)
        trace.attach(to: &child, as: .child)
        let firsts = [parent, child, try #require(parent.plan?.followUps[0].job)].map(\.tags[0])
        #expect(firsts == Array(repeating: count < 9 ? Self.tag : "t0", count: 3))

        let spawn = StepRequest(
            id: JobID(rawValue: 1), name: "s", .spawn(JobToken(rawValue: 1), jobs: [child], queue: nil))
        for command in [JobCommand.enqueue(EnqueueRequest(queue: "q", jobs: [parent])), .step(spawn)] {
            #expect(try JobEntry(reading: JobEntry(command).bytes.span).command == command)
        }
    }

    @Test func aFullPlanStaysAsItIs() {
        var followUp = job(tags: 0)
        let room = JobLimits.planBytesMax - job(tags: 0, followUp: followUp).plan!.bytes.count
        followUp.payload += repeatElement(49, count: room - 10)
        var parent = job(tags: 0, followUp: followUp)
        trace.attach(to: &parent, as: .enqueued)
        #expect(parent.tags == [Self.tag] && parent.plan?.followUps[0].job == followUp)
    }

    @Test func aJobsSizeCountsItsTrace() {
        var traced = job(tags: 0)
        trace.attach(to: &traced, as: .enqueued)
        #expect(traced.byteCount == job(tags: 0).byteCount + Self.tag.utf8.count)
    }
}
