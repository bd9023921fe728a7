/// The first frame from each end of a connection. The dialler sends it first, and the other end replies if it accepts.
///
/// The layout is stable across protocol versions, or two releases could not negotiate one. Later versions may append
/// fields, which older ones ignore.
package struct Hello: Hashable, Sendable {
    /// The protocol versions that the sender speaks. The pair uses the highest common one.
    package let versions: ClosedRange<UInt16>
    package let cluster: String
    package let identity: PeerIdentity
    package let kind: LinkKind
    /// Increases with each dial between the same two processes. The dialler of a higher round already knew of all lower
    /// ones, or had lost them. The reply repeats the round.
    package let round: UInt32
    /// The roster in force at the sender.
    package let roster: RosterVersion
    /// Sent only by the dialler of a control link.
    package let introduction: Introduction?

    package init(
        versions: ClosedRange<UInt16>, cluster: String, identity: PeerIdentity, kind: LinkKind, round: UInt32,
        roster: RosterVersion, introduction: Introduction? = nil
    ) {
        self.versions = versions
        self.cluster = cluster
        self.identity = identity
        self.kind = kind
        self.round = round
        self.roster = roster
        self.introduction = introduction
    }

    /// The versions that this program offers: those of the previous release and of this one.
    package static let versionsSpoken: ClosedRange<UInt16> = 15...16

    /// Higher rounds are rejected, so that further dials cannot soon overflow the counter.
    private static let roundMax = UInt32.max / 2

    static func kind(flags: UInt8) -> LinkKind? { LinkKind(rawValue: flags) }

    /// The highest version that both speak.
    package func version(with others: ClosedRange<UInt16>) -> UInt16? {
        let highest = min(versions.upperBound, others.upperBound)
        return highest >= max(versions.lowerBound, others.lowerBound) ? highest : nil
    }

    // MARK: As a frame

    package var frame: Frame {
        var writer = WireWriter(capacity: 160)
        writer.append(versions.lowerBound)
        writer.append(versions.upperBound)
        writer.append(UInt8(cluster.utf8.count))
        writer.append(raw: Array(cluster.utf8))
        writer.append(identity)
        writer.append(round)
        writer.append(UInt32(roster.generation))
        writer.append(roster.hash)
        introduction?.write(to: &writer)
        return Frame(type: .hello, flags: kind.rawValue, payload: writer.bytes)
    }

    package init(_ frame: Frame) throws(WireError) {
        guard frame.type == .hello, let kind = Self.kind(flags: frame.flags) else { throw .invalid }
        var reader = WireReader(frame.payload.span)
        let lowest: UInt16 = try reader.number()
        let highest: UInt16 = try reader.number()
        guard lowest <= highest else { throw .invalid }
        versions = lowest...highest
        let length = Int(try reader.number(UInt8.self))
        guard length <= Roster.clusterLengthMax else { throw .tooLong }
        guard let name = String(validating: try reader.raw(length), as: UTF8.self) else { throw .invalid }
        cluster = name
        identity = try reader.identity()
        self.kind = kind
        round = try reader.number()
        guard round <= Self.roundMax else { throw .invalid }
        roster = RosterVersion(generation: Int(try reader.number(UInt32.self)), hash: try reader.number())
        introduction = try? Introduction(of: identity.id, reading: &reader)
    }
}
