import Cluster
import Foundation
import JobEngine
import TestSupport
import Testing

struct JobWireTests {
    @Test(arguments: JobSamples.entries) func entryIsReadAsItWasWritten(_ name: String, _ entry: JobEntry) throws {
        #expect(try JobEntry(reading: entry.bytes.span) == entry)
    }

    @Test(arguments: JobSamples.answers) func answerIsReadAsItWasWritten(_ name: String, _ answer: JobAnswer) throws {
        #expect(try JobAnswer(reading: answer.bytes.span) == answer)
    }

    @Test(arguments: JobSamples.queries) func queryIsReadAsItWasWritten(_ name: String, _ query: JobQuery) throws {
        #expect(try JobQuery(reading: query.bytes.span) == query)
    }

    @Test func onlyCommandsOfTables12WaitForTheirGate() {
        let waiting = JobSamples.entries.filter(\.1.command.needsTables12).map(\.0)
        let needingNoTables = ["entry-release-reason", "entry-many-plans"]
        #expect(waiting == JobSamples.finishedCommands.map(\.0).filter { !needingNoTables.contains($0) })
    }

    @Test func onlyWhatThePreviousReleaseCannotReadWaitsForTheFinish() {
        #expect(JobSamples.entries.filter(\.1.command.needsFinish).map(\.0) == JobSamples.keyCommands.map(\.0))
        #expect(JobSamples.queries.filter(\.1.needsFinish).map(\.0) == JobSamples.keyQueries.map(\.0))
    }

    @Test func everyPrefixIsRefused() {
        for (name, bytes) in JobSamples.all {
            for length in 0..<bytes.count {
                #expect(throws: WireError.self, "\(name), \(length) bytes") {
                    try JobSamples.read(name, bytes.span.extracting(0..<length))
                }
            }
        }
    }

    @Test func trailingBytesAreRejected() {
        for (name, bytes) in JobSamples.all {
            #expect(throws: WireError.trailing, "\(name)") { try JobSamples.read(name, (bytes + [0]).span) }
        }
    }

    /// Each value has one encoding, so any bytes that decode must re-encode identically.
    @Test func garbageIsRefusedOrReadAsWhatItSays() throws {
        var random = SeededRandom(seed: 2026)
        for _ in 0..<20_000 {
            let (name, sample) = JobSamples.all.randomElement(using: &random)!
            var bytes = sample
            for _ in 0..<Int.random(in: 1...4, using: &random) {
                bytes[Int.random(in: 0..<bytes.count, using: &random)] = UInt8.random(in: .min ... .max, using: &random)
            }
            guard let again = try? JobSamples.read(name, bytes.span) else { continue }
            #expect(again == bytes, "\(name)")
        }
    }

    /// A kind never changes: each release reads what the ones before it wrote. A kind without a file gets one here.
    @Test func everyKindIsWrittenAsInTheCorpus() throws {
        let folder = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../Corpus/jobs")
        for (name, bytes) in JobSamples.all {
            let file = folder.appending(path: name)
            guard let kept = try? Data(contentsOf: file) else {
                try Data(bytes).write(to: file)
                Issue.record("Tests/Corpus/jobs/\(name) was missing: add the new file")
                continue
            }
            #expect([UInt8](kept) == bytes, "\(name)")
        }
    }
}
