import CacheEngine
import Cluster
import Reactor
import Replication
import Testing

@testable import CacheAPI
@testable import Web

@Suite struct WalkWorkTests {
    private static let partition = PartitionID(rawValue: 77)

    private static var filter: KeyFilter {
        var filter = KeyFilter()
        filter.prefix = [0, 255]
        filter.permitted = NamePatterns(["a*", "b?"])
        filter.kinds = [.bytes]
        filter.wantsFacts = true
        filter.setPattern(Array("x*[a-c]".utf8).span)
        return filter
    }

    private static let tasks: [WalkWork.Task] = [
        .listEntries(filter, from: 7, entriesMax: 9), .listEntries(KeyFilter(), from: .max, entriesMax: .max), .count,
        .draw,
        .remove(prefix: Array("user:".utf8), from: 3), .clear,
    ]

    private static let answers = [
        WalkAnswer(), WalkAnswer(count: 5, next: 0, isCut: true),
        WalkAnswer(
            rows: [
                WalkRow(key: [], hash: 1, isDecided: false),
                WalkRow(
                    key: [1, 2], hash: .max, isDecided: true,
                    facts: .init(
                        kind: .hash, size: 3, version: Version(time: 1, node: 2),
                        deadlines: Deadlines(expiresAt: 5, staleUntil: 6))),
            ], count: 2, next: 9),
    ]

    private static func read(_ bytes: [UInt8]) throws(WireError) -> WalkWork {
        var reader = WireReader(bytes.span)
        let work = try WalkWork(&reader, of: partition)
        try reader.finish()
        return work
    }

    @Test(arguments: tasks.indices) func workIsReadAsItWasWrittenAndNoPartOfItIs(_ index: Int) throws {
        let work = WalkWork(partition: Self.partition, task: Self.tasks[index])
        let bytes = work.forwarded.bytes
        let read = try Self.read(bytes)
        #expect(read.forwarded == work.forwarded && read.isChange == work.isChange)
        for length in bytes.indices {
            #expect(throws: WireError.self) { try Self.read(Array(bytes.prefix(length))) }
        }
    }

    @Test(arguments: answers) func answerIsReadAsItWasWrittenAndNoPartOfItIs(_ answer: WalkAnswer) throws {
        #expect(try WalkAnswer.read(answer.bytes) == answer)
        for length in answer.bytes.indices {
            #expect(throws: WireError.self) { try WalkAnswer.read(Array(answer.bytes.prefix(length))) }
        }
    }

    /// It would go along with a thousand questions.
    @Test func keysAreComparedAtHomeWithALongPattern() throws {
        var filter = KeyFilter()
        filter.setPattern(Array((String(repeating: "[ab]", count: 1_000) + "*").utf8).span)
        let work = WalkWork(partition: Self.partition, task: .listEntries(filter, from: 0, entriesMax: 1))
        #expect(work.forwarded.bytes.count < 100)
        guard case .listEntries(let read, _, _) = try Self.read(work.forwarded.bytes).task else {
            Issue.record("the task was read as another kind")
            return
        }
        var (attempt, left) = (GlobPattern.Attempt(), 1_000)
        #expect(read.matches(Array("ab".utf8).span, &attempt, work: &left) == nil)
    }
}
