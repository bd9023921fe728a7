import Cluster
import Host
import Reactor

/// Fetches documents from other members. A message between nodes has at most 64 KiB, so a document comes in pages; the
/// member that made it keeps it until the last page is fetched.
enum MemberDocuments {
    /// Bytes of a document. A node with the most series that it may have needs half of that at worst.
    private static let documentMax = 64 << 20

    /// A request for a member's document.
    struct Request: Sendable {
        enum Kind: UInt8, Sendable {
            case report = 1
            case errors = 2
            case history = 3
            case activity = 4
            case endedAlerts = 5
        }

        let kind: Kind
        /// Its meaning depends on `kind`.
        var argument: [UInt8] = []
    }

    /// Asks all members at once, and returns the documents that have come whole within `ClusterFigures.answerTime`.
    static func fetch(_ request: Request, _ node: NodeContext) async -> MemberAnswers<[UInt8]> {
        await node.askMembers { cluster, id in
            let deadline = MonotonicClock.now + ClusterFigures.answerTime
            var document = [UInt8]()
            var position = Position()
            while case let now = MonotonicClock.now, now < deadline {
                let answer = await cluster.ask(id, .metrics, position.bytes(request), time: deadline.since(now))
                guard let page = answer.flatMap({ Page($0) }) else { break }
                document += page.content
                if document.count == page.total { return document }
                guard !page.content.isEmpty, document.count < page.total, page.total <= documentMax else { break }
                position = Position(document: page.document, offset: UInt32(document.count))
            }
            return nil
        }
    }
}

extension MemberDocuments {
    /// Where a page begins. Document 0 is a new one.
    fileprivate struct Position {
        var document: UInt32 = 0
        var offset: UInt32 = 0

        func bytes(_ request: Request) -> [UInt8] {
            var writer = WireWriter()
            writer.append(request.kind.rawValue)
            writer.append(document)
            writer.append(offset)
            writer.append(raw: request.argument)
            return writer.bytes
        }
    }

    fileprivate struct Page {
        let document: UInt32
        /// Bytes of the whole document.
        let total: Int
        let content: [UInt8]

        /// Nil: the member does not know the question, or no longer has the document.
        init?(_ bytes: [UInt8]) {
            var reader = WireReader(bytes.span)
            guard let document = try? reader.number(UInt32.self), let total = try? reader.number(UInt32.self),
                let content = try? reader.raw(reader.remaining)
            else { return nil }
            self.document = document
            self.total = Int(total)
            self.content = content
        }
    }
}
