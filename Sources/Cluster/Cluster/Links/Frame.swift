/// One message on a link.
package struct Frame: Hashable, Sendable {
    package let type: FrameType
    /// What the type makes of it: of HELLO the kind of link, of GOODBYE the reason, of a response whether it is one, of
    /// types that may be cut which part this is.
    package let flags: UInt8
    /// Which request it belongs to; 0: none.
    package let stream: UInt32
    package let payload: [UInt8]

    package init(type: FrameType, flags: UInt8 = 0, stream: UInt32 = 0, payload: [UInt8] = []) {
        self.type = type
        self.flags = flags
        self.stream = stream
        self.payload = payload
    }

    /// Bytes of it on the wire, but for the headers of further parts.
    package var size: Int { FrameCodec.headerSize + payload.count }
}

// A message that is longer than a frame of the control link goes in parts: other frames pass between them, so that a
// value of many megabytes holds up no heartbeat. `OutboundQueue` cuts and `FrameDecoder` joins; nobody else sees parts.
// Of one connection only one message at a time is under way in parts.
extension Frame {
    /// Bytes that a message which may be cut may have: the longest value, and a megabyte for all that goes with it.
    package static let messageMax = 65 << 20
    /// Bytes of one part. A longer message is cut on either kind of link.
    package static let partMax = LinkKind.control.payloadMax

    /// Flags of all parts but the last.
    static let part: UInt8 = 1
    /// Flags of the last part.
    static let lastPart: UInt8 = 3

    /// Whether it goes in parts.
    package var isLong: Bool { type.mayBeCut && payload.count > Self.partMax }
}

/// Numbers are for ever: what a version of the protocol does not know it refuses.
package enum FrameType: UInt8, CaseIterable, Sendable {
    /// The first frame of each side. See `Hello`.
    case hello = 1
    /// The last frame of a side. See `GoodbyeReason`.
    case goodbye = 2
    /// Asks for any frame, by an end that has sent something and hears nothing.
    case ping = 3
    case pong = 4
    /// See `MembershipMessage`.
    case membership = 5
    /// Milliseconds left (UInt32), then what is asked.
    case request = 6
    case response = 7
    /// Whoever asked no longer waits.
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

    /// Whether a message that does not leave is handed back to its sender.
    package var isHandedBack: Bool { self == .exchange || self == .jobs }

    /// Whether a message may be longer than a frame.
    package var mayBeCut: Bool {
        switch self {
        case .replication, .exchange, .tags, .publish, .jobs: true
        case .hello, .goodbye, .ping, .pong, .membership, .request, .response, .cancel, .records, .state: false
        }
    }
}

/// The two connections of a pair of nodes. What is long goes over the one where it holds up nobody.
package enum LinkKind: UInt8, CaseIterable, Sendable {
    /// Heartbeats, gossip, requests.
    case control = 0
    /// Snapshots, migration.
    case bulk = 1

    /// Bytes that a frame's payload may have.
    package var payloadMax: Int {
        switch self {
        case .control: 64 << 10
        case .bulk: 1 << 20
        }
    }
}

/// What becomes of a frame whose peer reads too slowly.
package enum FrameClass: CaseIterable, Sendable {
    /// The link's own: a few bytes, always taken.
    case link
    /// The oldest goes.
    case gossip
    /// It is refused, and whoever asked is told.
    case request
    /// It is refused, and nobody is told. These frames leave in their order, long ones too.
    case publish
    /// The link is closed: what follows would make no sense without it.
    case replication
    /// It is refused, and nobody is told: entries that a comparison was to bring, which are asked for again.
    case transfer
}

/// Why an end stops writing. After it comes nothing more from there.
package enum GoodbyeReason: UInt8, CaseIterable, Sendable {
    /// This reason is not known here: a later version's.
    case unknown = 0
    /// The node stops.
    case leaving = 1
    /// Another connection takes the place of this one. No failure.
    case replaced = 2
    case wrongCluster = 3
    /// No version of the protocol is common.
    case version = 4
    /// Another node of that id, with another data directory, is still heard.
    case uidConflict = 5
    /// A later start of this node is connected.
    case bootSuperseded = 6
    case notInRoster = 7
    /// HELLO names another node than the key, or than the one that was dialled.
    case wrongIdentity = 8
    /// A bulk link without its control link.
    case noControl = 9
    /// It is closed on purpose: the peer is held unreachable, or is silent, or the secret has gone.
    case closed = 10
    /// What the peer sent cannot be.
    case malformed = 11
    /// The peer is in no roster that this node has, but in a later one perhaps.
    case rosterOutdated = 12

    package var frame: Frame { Frame(type: .goodbye, flags: rawValue) }

    package init(_ frame: Frame) { self = GoodbyeReason(rawValue: frame.flags) ?? .unknown }
}

extension GoodbyeReason {
    /// For the log of the node that is told this reason.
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
