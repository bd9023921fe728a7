import Cluster
package import Replication

/// A node's tag stamps, which record when each tag was last invalidated. Every loop has a copy of them. Use this
/// protocol on the first loop.
package protocol TagBook: Sendable {
    var tagDigest: TagDigest { get }

    /// The stamps that a node with the digest `other` may lack, from tag group `first` on. See `TagStamps.excerpt`.
    func tagExcerpt(besides other: TagDigest, from first: Int) -> TagExcerpt

    /// Applies another node's stamps on every loop.
    func mergeTags(_ excerpt: TagExcerpt)
}

/// Syncs this node's tag stamps with the other members (cache rule: tag invalidation; a member that missed an
/// invalidation must catch up). It pulls the differences from each member, one message at a time. Both ends of a link
/// do so, so they converge.
///
/// A member's stamps are read on each new link, when this node distrusts its own state (as after a stall), and
/// periodically. If a message is lost, the read starts over the next time.
struct TagReader {
    private let book: any TagBook
    /// The members whose stamps are being read, each with the round number that identifies the current read.
    private var rounds: [NodeID: UInt32] = [:]
    private var lastRound: UInt32 = 0

    init(_ book: any TagBook) {
        self.book = book
    }

    func isReading(_ id: NodeID) -> Bool { rounds[id] != nil }

    mutating func begin(with id: NodeID) -> PeerMessage {
        lastRound &+= 1
        rounds[id] = lastRound
        return ask(id, round: lastRound, from: 0)
    }

    /// Handles a message from `id`, and returns the reply, if any.
    mutating func handleMessage(_ message: TagMessage, from id: NodeID) -> PeerMessage? {
        switch message {
        case .ask(let round, let first, let digest):
            let excerpt = book.tagExcerpt(besides: digest, from: first)
            return PeerMessage(.tags, TagMessage.told(round: round, excerpt).encoded(), to: id, over: .bulk)
        case .told(let round, let excerpt):
            book.mergeTags(excerpt)
            guard rounds[id] == round else { return nil }
            guard excerpt.next < TagDigest.groupCount else {
                rounds[id] = nil
                return nil
            }
            return ask(id, round: round, from: excerpt.next)
        }
    }

    private func ask(_ id: NodeID, round: UInt32, from first: Int) -> PeerMessage {
        let message = TagMessage.ask(round: round, first: first, book.tagDigest)
        return PeerMessage(.tags, message.encoded(), to: id, over: .bulk)
    }
}
