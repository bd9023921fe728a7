import Cluster
import Testing

@testable import MetricsAPI

struct DocumentShelfTests {
    @Test func aLongDocumentIsFetchedInPagesAndThenForgotten() throws {
        var shelf = DocumentShelf()
        let document = (0..<150_000).map { UInt8(truncatingIfNeeded: $0 / 7) }
        var fetched: [UInt8] = []
        var page = shelf.firstPage(of: document)
        while true {
            #expect(page.count <= DocumentShelf.pageMax + 8)
            fetched += page.dropFirst(8)
            guard fetched.count < document.count else { break }
            var question = WireWriter()
            question.append(MemberDocuments.Request.Kind.report.rawValue)
            question.append(raw: Array(page.prefix(4)))
            question.append(UInt32(fetched.count))
            guard case .page(let next) = shelf.answer(question.bytes) else {
                Issue.record("no page at \(fetched.count)")
                return
            }
            page = next
        }
        #expect(fetched == document)
        #expect(shelf.isEmpty)
    }

    @Test func questionsWithoutSenseHaveNoAnswer() {
        var shelf = DocumentShelf()
        for question in [[], [1], [99, 0, 0, 0, 0, 0, 0, 0, 0], [1, 7, 0, 0, 0, 0, 0, 0, 0]] as [[UInt8]] {
            let hasAnswer = shelf.answer(question) != nil
            #expect(!hasAnswer)
        }
    }
}
