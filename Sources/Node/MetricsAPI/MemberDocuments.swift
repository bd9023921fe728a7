import Cluster
import Host
import Reactor

/// Fetches documents from other members. A message between nodes has at most 64 KiB, so a document comes in pages; the
/// member that made it keeps it until the last page is fetched. On the first loop.
struct MemberDocuments {
    let cluster: NodeCluster

    /// Bytes of a document. A node with the most series that it may have needs half of that at worst.
    private static let documentMax = 64 << 20

    /// What a member is asked for.
    struct Request: Sendable {
        enum Kind: UInt8, Sendable {
            case report = 1
            case errors = 2
            case history = 3
            case activity = 4
        }

        let kind: Kind
        /// What it means depends on the kind.
        var argument: [UInt8] = []
    }

    /// Asks all members at once. `completion` gets what has come within `time` milliseconds; a member that is not there
    /// is not asked, and not waited for.
    func fetch(_ request: Request, time: UInt64, completion: @escaping ([NodeID: [UInt8]]) -> Void) {
        let snapshot = cluster.view.snapshot
        let members = snapshot.members.filter { $0.isPresent && $0.id != snapshot.own.id }
        let answers = Answers(from: members.count, completion: completion)
        let deadline = EventLoop.nanoseconds / 1_000_000 + time
        for member in members {
            fetch(request, from: member.id, Position(), [], deadline) { answers.add(member.id, $0) }
        }
    }

    /// Fetches the page at `position`, and those behind it.
    private func fetch(
        _ request: Request, from id: NodeID, _ position: Position, _ begun: [UInt8], _ deadline: UInt64,
        completion: @escaping ([UInt8]?) -> Void
    ) {
        let now = EventLoop.nanoseconds / 1_000_000
        guard now < deadline else { return completion(nil) }
        cluster.ask(id, .metrics, position.bytes(request), time: deadline - now) { answer in
            guard let page = answer.flatMap({ Page($0) }) else { return completion(nil) }
            let document = begun + page.content
            if document.count == page.total { return completion(document) }
            guard !page.content.isEmpty, document.count < page.total, page.total <= Self.documentMax else {
                return completion(nil)
            }
            let next = Position(document: page.document, offset: UInt32(document.count))
            fetch(request, from: id, next, document, deadline, completion: completion)
        }
    }

    /// Waits until all have answered. Used on one loop.
    private final class Answers {
        private var documents: [NodeID: [UInt8]] = [:]
        private var missing: Int
        private let completion: ([NodeID: [UInt8]]) -> Void

        init(from count: Int, completion: @escaping ([NodeID: [UInt8]]) -> Void) {
            missing = count
            self.completion = completion
            if count == 0 { completion([:]) }
        }

        func add(_ id: NodeID, _ document: [UInt8]?) {
            documents[id] = document
            missing -= 1
            if missing == 0 { completion(documents) }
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
            (self.document, self.total, self.content) = (document, Int(total), content)
        }
    }
}
