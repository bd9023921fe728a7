import Cluster
package import Replication

/// The tag stamps of a node, which all of its loops have. Used on the first loop.
package protocol TagBook: Sendable {
    var tagDigest: TagDigest { get }

    /// What a node with this digest may lack of the groups from `first` on.
    func tagExcerpt(besides other: TagDigest, from first: Int) -> TagExcerpt

    /// Puts in force on every loop what another node knows.
    func learnTags(_ excerpt: TagExcerpt)
}

/// Brings the tag stamps of a node up to what the other members know (Cache rule 24): reads what differs, from each of
/// them one message at a time. Both sides of a link do so, so both end with the same.
///
/// Members are read when their link is another one, when this node mistrusts itself, and every now and then. A reading
/// of which a message was lost is begun anew the next time.
struct TagReader {
    private let book: any TagBook
    /// Those that are being read, each in the round of its reading.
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

    /// What is to be said to `id`, which has sent a message; nil: nothing.
    mutating func received(_ message: TagMessage, from id: NodeID) -> PeerMessage? {
        switch message {
        case .ask(let round, let first, let digest):
            let excerpt = book.tagExcerpt(besides: digest, from: first)
            return PeerMessage(.tags, TagMessage.told(round: round, excerpt).encoded(), to: id, over: .bulk)
        case .told(let round, let excerpt):
            book.learnTags(excerpt)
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
