import Foundation
import TestSupport
import Testing

@testable import JobEngine

extension UpgradedMachine {
    fileprivate func page(
        _ text: String?, after position: JobPosition? = nil, limit: Int = 1_000
    ) throws -> (jobs: [FoundJob], next: JobPosition?) {
        let answer = try machine.answer(.search(JobSearch(JobFilter(), text: text, after: position, limit: limit)))
        guard case .found(let jobs, let next) = answer else { preconditionFailure("\(answer)") }
        return (jobs, next)
    }

    /// The ids on each page.
    fileprivate func pages(_ text: String, limit: Int = 1_000) throws -> [[JobID]] {
        var (all, position): ([[JobID]], JobPosition?) = ([], nil)
        repeat {
            let (jobs, next) = try page(text, after: position, limit: limit)
            all.append(jobs.map(\.summary.id))
            position = next
        } while position != nil
        return all
    }
}

struct JobSearchTests {
    private static func job(_ text: String) -> NewJob { NewJob(type: "t", payload: Array("\"\(text)\"".utf8)) }

    @Test(arguments: [
        ("ANN@example", #"{"to":"ann@Example.com"}"#, true), ("müller", #""M\u00FCller""#, true),
        ("a/b", #""a\/b""#, true), (#"a\/b"#, #""a\/b""#, true), ("😀", #""\ud83d\ude00""#, true),
        (#""id":7"#, #"{"id":7}"#, true), ("x", #""\ud83dx""#, true), ("ü", #""\\u00fc""#, false),
        ("00fc", #""\u00fc""#, false), ("anna", #""ann""#, false), ("x", #"\u12"#, false), ("x", "\\", false),
    ])
    func textIsFoundHoweverJSONSpellsIt(_ text: String, _ json: String, _ isFound: Bool) {
        let bytes = Array(json.utf8)
        let found = SearchText(text).occurs(inJSON: bytes.span)
        #expect(found == isFound)
    }

    @Test func searchAgreesWithANaiveOne() {
        var random = SeededRandom(seed: 34)
        func word(_ lengths: ClosedRange<Int>) -> String {
            String((0..<Int.random(in: lengths, using: &random)).map { _ in "aAb".randomElement(using: &random)! })
        }
        for _ in 0..<5_000 {
            let (pattern, text) = (word(1...7), word(0...30))
            let (search, bytes) = (SearchText(pattern), Array(text.utf8))
            let found = [search.occurs(in: text), search.occurs(inJSON: bytes.span)]
            #expect(found.allSatisfy { $0 == text.lowercased().contains(pattern.lowercased()) }, "\(pattern), \(text)")
        }
    }

    @Test func pageEndsAfterItsRowsAndTheNextOneMissesNothing() throws {
        let jobs = try UpgradedMachine()
        let first = try jobs.enqueue([Self.job("needle")])
        try jobs.enqueue(Array(repeating: Self.job("hay"), count: JobLimits.rowsPerPageMax))
        #expect(try jobs.pages("needle") == [[], first])
    }

    @Test func pageEndsAfterItsBytesAndTheNextOneMissesNothing() throws {
        let jobs = try UpgradedMachine()
        let large = Self.job("needle" + String(repeating: "x", count: JobLimits.searchBytesMax / 2))
        let ids = try jobs.enqueue([large, large, large])
        #expect(try jobs.pages("needle") == [[ids[2], ids[1]], [ids[0]]])
        #expect(try jobs.pages("needle", limit: 1) == [[ids[2]], [ids[1]], [ids[0]], []])
    }

    @Test func everyErrorIsSearchedAndTheLastIsShown() throws {
        let jobs = try UpgradedMachine()
        let ids = try jobs.enqueue([Self.job("a")])
        let early = JobError(kind: "Timeout", message: "slow", detail: "at smtp.js:7")
        try jobs.settle(try jobs.lease()[0], .fail(early, retryIn: 1, isFinal: false))
        try jobs.pass(1)
        #expect(try jobs.page(nil).jobs.map(\.lastError) == [nil])
        let late = JobError(kind: "Bounce", message: String(repeating: "é", count: 201), detail: "trace")
        try jobs.settle(try jobs.lease()[0], .fail(late, retryIn: nil, isFinal: true))
        for text in ["timeout", "slow", "smtp.js", "bounce"] { #expect(try jobs.pages(text) == [ids], "\(text)") }
        let shown = JobError(kind: "Bounce", message: String(repeating: "é", count: 200) + "…")
        #expect(try jobs.page(nil).jobs.map(\.lastError) == [shown])
    }

    @Test func jobThatDiedOfLostLeasesSaysSo() throws {
        let jobs = try UpgradedMachine()
        try jobs.enqueue([Self.job("a")])
        for _ in 0..<JobLimits.lostLeasesMax {
            _ = try jobs.lease()
            try jobs.pass(60_000)
        }
        #expect(try jobs.page(nil).jobs.map(\.lastError?.kind) == ["lost"])
    }

    @Test func redactedBodyIsNeverFound() throws {
        let jobs = try UpgradedMachine()
        var hidden = Self.job("secret")
        hidden.plan = JobPlan()
        hidden.plan?.message = PushMessage(.text, method: "POST", PushTarget(url: "http://a/", origin: "http://a"))
        hidden.plan?.message?.isRedacted = true
        let ids = try jobs.enqueue([hidden, Self.job("secret")])
        #expect(try jobs.pages("secret") == [[ids[1]]])
    }

    /// The leader adds the times from its memory.
    @Test func theTablesOnlySayWhetherAQueueCanHaveRunTimes() throws {
        let jobs = try UpgradedMachine()
        try jobs.enqueue([Self.job("a")])
        #expect(try jobs.machine.answer(.runTimes(queue: "q")) == .runTimes([]))
        #expect(try jobs.machine.answer(.runTimes(queue: "other")) == .refused(.notFound))
    }
}
