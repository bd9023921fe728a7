import JobEngine
import Reactor
import TestSupport
import Testing

@testable import JobsAPI

@Suite struct JobBodyTests {
    @Test func aTypeIsAllThatAJobNeeds() throws {
        let body = try #require(
            Self.read(#"{"type":"send_email"}"#, { JobBody.read(&$0, blocksByDefault: true) }).value)
        #expect(body.queue == "default")
        #expect(body.job == NewJob(type: "send_email", payload: Array("null".utf8)))
    }

    @Test func aPayloadIsKeptByteForByte() throws {
        let payload = #"{ "amount": 1.10, "big":12345678901234567890,"text":"\u003cb>" }"#
        let body = try #require(
            Self.read(#"{"type":"a","payload":\#(payload)}"#, { JobBody.read(&$0, blocksByDefault: true) }).value)
        #expect(String(decoding: body.job.payload, as: UTF8.self) == payload)
    }

    @Test func everySettingOfAJobIsRead() throws {
        let text = """
            {"type":"a","queue":"mail","delay":"10s","priority":9,"maxAttempts":3,"timeout":90,"tags":["x"],
            "backoff":{"kind":"fixed","base":"1s","max":"2s","jitter":0},"unique":{"key":"k","until":"window",\
            "window":"1h"}}
            """
        let body = try #require(Self.read(text, { JobBody.read(&$0, blocksByDefault: true) }).value)
        var job = NewJob(type: "a", payload: Array("null".utf8))
        (job.start, job.priority, job.attemptsMax, job.timeout, job.tags) = (.after(10_000), 9, 3, 90_000, ["x"])
        (job.backoff.kind, job.backoff.base, job.backoff.max, job.backoff.jitter) = (.fixed, 1_000, 2_000, 0)
        job.unique = UniqueKey(key: "k", until: .window(3_600_000))
        job.hasOwnTimeout = true
        #expect(body.queue == "mail")
        #expect(body.job == job)
    }

    @Test func allErrorsOfAJobAreNamedAtOnce() {
        let text = """
            {"queue":"..","delay":"soon","priority":10,"maxAttempts":0,"backoff":{"base":"2h","max":"1h"},\
            "unique":{"key":"k","until":"window"},"tags":[""],"url":"http://a"}
            """
        #expect(
            Self.read(text, { JobBody.read(&$0, blocksByDefault: true) }).errors == [
                "/type", "/queue", "/delay", "/priority", "/maxAttempts", "/backoff/max", "/unique/window", "/tags/0",
                "/url",
            ])
    }

    @Test(arguments: [
        (#"{"outcome":"complete"}"#, ["/id", "/token"]),
        (#"{"id":"1","token":7,"outcome":"fail","retry":false,"retryIn":"1s"}"#, ["/id", "/token", "/retryIn"]),
        (#"{"id":"0000000000000001","token":"0000000000000002","outcome":"win","result":1}"#, ["/outcome"]),
        (#"{"id":"0000000000000001","token":"0000000000000002","outcome":"release","result":1}"#, ["/result"]),
    ])
    func allErrorsOfASettlementAreNamedAtOnce(text: String, pointers: [String]) {
        #expect(Set(Self.errorsOfSettlement(text)) == Set(pointers))
    }

    @Test func aLongErrorIsCutBetweenCharacters() throws {
        let text = #"{"token":"0000000000000002","error":{"message":"\#(String(repeating: "€", count: 6_000))"}}"#
        let report = try #require(Self.read(text) { SettlementBody.read(&$0, .fail, of: JobID(rawValue: 1)) }.value)
        guard case .fail(let error, _, _) = report.outcome else { throw Unexpected() }
        #expect(error.message.utf8.count == JobLimits.errorBytesMax - JobLimits.errorBytesMax % 3)
    }

    @Test func laterTokensAreGreaterAsText() {
        let tokens = [1, 9, 10, 255, 4_096, 1 << 40].map { JobToken(rawValue: $0) }
        #expect(tokens.map(\.text).sorted() == tokens.map(\.text))
        #expect(tokens.map { JobToken($0.text) } == tokens)
    }

    private struct Unexpected: Error {}

    private static func errorsOfSettlement(_ text: String) -> [String] {
        var reader = JSONReader()
        guard let value = try? reader.read(text.utf8.span) else { return ["no JSON"] }
        let errors = JSONErrors()
        _ = SettlementBody.shape.read(value, errors)
        return errors.report(in: value).map(\.pointer)
    }

    private static func read<Value>(
        _ text: String, _ read: (inout JSONFields) -> Value?
    ) -> (value: Value?, errors: [String]) {
        var reader = JSONReader()
        guard let value = try? reader.read(text.utf8.span) else { return (nil, ["no JSON"]) }
        let errors = JSONErrors()
        var fields = JSONFields(of: value, errors)
        let output = read(&fields)
        fields.reportExtraMembers()
        return (errors.isEmpty ? output : nil, errors.report(in: value).map(\.pointer))
    }
}
