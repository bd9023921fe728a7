/// One message on a link.
package struct Frame: Hashable, Sendable {
    package let type: FrameType
    /// Depends on the type: the link kind for HELLO, the reason for GOODBYE, whether a response holds an answer, or the
    /// part marker for types that may be split.
    package let flags: UInt8
    /// The request that the frame belongs to, or 0 for none.
    package let stream: UInt32
    package let payload: [UInt8]

    package init(type: FrameType, flags: UInt8 = 0, stream: UInt32 = 0, payload: [UInt8] = []) {
        self.type = type
        self.flags = flags
        self.stream = stream
        self.payload = payload
    }

    /// The size on the wire in bytes, excluding the headers of further parts.
    package var size: Int { FrameCodec.headerSize + payload.count }
}

// A message too long for one control frame is sent in parts. Other frames can pass between the parts, so a value of
// many megabytes does not delay heartbeats. Only `OutboundQueue`, which splits, and `FrameDecoder`, which joins, see
// parts. A connection carries one split message at a time.
extension Frame {
    /// The size limit of a split message, in bytes: the longest value plus a megabyte of overhead.
    package static let messageMax = 65 << 20
    /// The size limit of one part, in bytes. A longer message is split on either kind of link.
    package static let partMax = LinkKind.control.payloadMax

    /// Flags of all parts but the last.
    static let part: UInt8 = 1
    /// Flags of the last part.
    static let lastPart: UInt8 = 3

    /// Whether the frame is sent in parts.
    package var isLong: Bool { type.mayBeCut && payload.count > Self.partMax }
}

/// The raw values must never change. A node rejects types that its protocol version does not know.
package enum FrameType: UInt8, CaseIterable, Sendable {
    /// The first frame of each side. See `Hello`.
    case hello = 1
    /// The last frame of a side. See `GoodbyeReason`.
    case goodbye = 2
    /// Asks for a sign of life. Sent after HELLO, and by an end that has written but received nothing since. The
    /// payload is padding.
    case ping = 3
    case pong = 4
    /// See `MembershipMessage`.
    case membership = 5
    /// The payload is the milliseconds left (UInt32), followed by the request.
    case request = 6
    case response = 7
    /// The requester has stopped waiting.
    case cancel = 8
    /// See `ReplicationMessage`.
    case replication = 9
    /// See `RecordMessage`.
    case records = 10
    /// A request that another node is to carry out, or the answer to one. This layer does not look inside.
    case exchange = 11
    /// See `StateMessage`.
    case state = 12
    /// See `TagMessage`.
    case tags = 13
    /// Messages to subscribers at other nodes. This layer does not look inside.
    case publish = 14
    /// See `JobMessage`.
    case jobs = 15

    /// Whether the cluster passes the frame on without reading it.
    var isForService: Bool {
        switch self {
        case .replication, .records, .exchange, .state, .tags, .publish, .jobs: true
        case .hello, .goodbye, .ping, .pong, .membership, .request, .response, .cancel: false
        }
    }

    /// Whether a message that cannot be sent is handed back to its sender.
    package var isHandedBack: Bool { self == .exchange || self == .jobs }

    /// Whether a message may be longer than a frame.
    package var mayBeCut: Bool {
        switch self {
        case .replication, .exchange, .tags, .publish, .jobs: true
        case .hello, .goodbye, .ping, .pong, .membership, .request, .response, .cancel, .records, .state: false
        }
    }
}

/// The two connections between a pair of nodes. Long transfers have their own, so that they delay nothing else.
package enum LinkKind: UInt8, CaseIterable, Sendable {
    /// Heartbeats, gossip, requests.
    case control = 0
    /// Snapshots, migration.
    case bulk = 1

    /// The size limit of a frame's payload, in bytes.
    package var payloadMax: Int {
        switch self {
        case .control: 64 << 10
        case .bulk: 1 << 20
        }
    }
}

/// Decides what happens to a frame when the peer reads too slowly.
package enum FrameClass: CaseIterable, Sendable {
    /// The link's own frames, which are tiny and always accepted.
    case link
    /// The oldest frame is dropped.
    case gossip
    /// The frame is refused, and the sender is told.
    case request
    /// The frame is dropped silently. These frames are sent in order, even long ones.
    case publish
    /// The link is closed, because later frames are useless without this one.
    case replication
    /// The frame is dropped silently. It carries entries for a comparison, which requests them again.
    case transfer
}

/// The reason why an end stops writing. GOODBYE is the last frame that it sends.
package enum GoodbyeReason: UInt8, CaseIterable, Sendable {
    /// A reason from a later version that this one does not know.
    case unknown = 0
    /// The node is stopping.
    case leaving = 1
    /// Another connection replaces this one. Not a failure.
    case replaced = 2
    case wrongCluster = 3
    /// The nodes have no protocol version in common.
    case version = 4
    /// A node with the same id but another data directory is still alive.
    case uidConflict = 5
    /// A newer process of this node is connected.
    case bootSuperseded = 6
    case notInRoster = 7
    /// The node named in HELLO does not match the key, or is not the one that was dialled.
    case wrongIdentity = 8
    /// A bulk link without its control link.
    case noControl = 9
    /// Closed on purpose: the peer is considered unreachable or is silent, or its secret was removed.
    case closed = 10
    /// The peer sent invalid data.
    case malformed = 11
    /// The peer is not in this node's roster, but may be in a later one.
    case rosterOutdated = 12

    package var frame: Frame { Frame(type: .goodbye, flags: rawValue) }

    package init(_ frame: Frame) { self = GoodbyeReason(rawValue: frame.flags) ?? .unknown }
}

extension GoodbyeReason {
    /// The log text for the node that receives this reason.
    var explanation: String {
        switch self {
        case .unknown: "it runs a later release, and gives a reason that this one does not know"
        case .leaving: "it is stopping"
        case .replaced: "a newer connection replaces this one"
        case .wrongCluster: "it belongs to a cluster with another name; compare the two cluster.json files"
        case .version: "the two releases are too far apart; upgrade through the releases in between"
        case .uidConflict: "another running node has this node's id; stop one of them"
        case .bootSuperseded:
            "a process that started later has a copy of this node's data directory; stop one of the two"
        case .notInRoster: "this node is not in its roster; add it there with a higher generation"
        case .wrongIdentity: "a different node answers at this address; check the roster"
        case .noControl: "the control link is down"
        case .closed: "it has not heard from this node, or no longer has this secret"
        case .malformed: "it could not read a message of this node"
        case .rosterOutdated: "its roster is older and lacks this node; it should soon learn the new one"
        }
    }
}
