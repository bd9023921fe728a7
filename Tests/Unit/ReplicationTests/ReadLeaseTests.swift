import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// Between a loop of `a` that reads and the two loops of `b` (cache rule: read leases).
struct ReadLeaseTests {
    private static let (a, b) = (NodeID("a")!, NodeID("b")!)
    private static let (even, odd) = (PartitionID(rawValue: 4), PartitionID(rawValue: 5))
    private var reader = ReadLeases(loop: 0, loopCount: 1, settings: .init())
    private var giver = ReadLeases(loop: 1, loopCount: 2, settings: .init())

    init() { changeView(at: 0) }

    private mutating func changeView(at now: MonotonicTime) {
        let roster = ClusterLayout.roster(0..<2)
        let view = ReplicationView(
            own: CopyID(node: Self.a, boot: BootID(rawValue: 1)), order: PlacementOrder(of: roster), copies: 2,
            peers: [.init(id: Self.b, boot: BootID(rawValue: 1), isPresent: true)], isLeaving: false)
        reader.viewChanged(view, now: now)
    }

    private func moment(_ time: MonotonicTime) -> Moment {
        Moment(monotonic: time, wall: WallTime(milliseconds: 1_000_000 + time.milliseconds))
    }

    private mutating func grant(askedAt time: MonotonicTime) throws -> ReadLeaseMessage {
        let (ask, now) = (reader.ask(0, at: moment(time)), time + 7_000)
        let grant = giver.handleMessage(try #require(ask).message, from: Self.a, mayGrant: true, now: now)
        return try #require(grant)
    }

    private mutating func receiveGrant(_ grant: ReadLeaseMessage, at now: MonotonicTime) {
        _ = reader.handleMessage(grant, from: Self.b, mayGrant: true, now: now)
    }

    @Test mutating func aLeaseCoversThePartitionsOfOneLoopAndEndsAfterItsAsk() throws {
        receiveGrant(try grant(askedAt: 100), at: 250)
        #expect(giver.granted == [Self.a: 7_305])
        #expect(reader.holds(Self.odd, from: 0, at: moment(299)))
        #expect(!reader.holds(Self.odd, from: 0, at: moment(300)))
        #expect(!reader.holds(Self.even, from: 0, at: moment(260)))
    }

    @Test mutating func aWallClockThatStepsBackEndsTheLease() throws {
        receiveGrant(try grant(askedAt: 100), at: 101)
        #expect(reader.holds(Self.odd, from: 0, at: moment(102)))
        #expect(!reader.holds(Self.odd, from: 0, at: Moment(monotonic: 102, wall: moment(99).wall)))
    }

    @Test mutating func aSuspendedMachineLosesItsLease() throws {
        receiveGrant(try grant(askedAt: 100), at: 101)
        #expect(!reader.holds(Self.odd, from: 0, at: Moment(monotonic: 102, wall: moment(400).wall)))
    }

    @Test mutating func aNewViewVoidsLeasesAndAsksInFlight() throws {
        receiveGrant(try grant(askedAt: 100), at: 101)
        let late = try grant(askedAt: 150)
        changeView(at: 150)
        receiveGrant(late, at: 151)
        #expect(!reader.holds(Self.odd, from: 0, at: moment(152)))
    }

    @Test mutating func asksAreSpacedAndAnUntrustedLoopGrantsNothing() throws {
        let asks = [100, 149, 150].map { reader.ask(0, at: moment($0))?.message }
        #expect(asks.map { $0 != nil } == [true, false, true])
        let reply = giver.handleMessage(try #require(asks[0]), from: Self.a, mayGrant: false, now: 1)
        #expect(reply == nil && giver.granted.isEmpty)
    }

    @Test mutating func messagesSurviveTheirEncodingAndDamagedOnesAreIgnored() throws {
        let (grant, ask) = (try grant(askedAt: 100), ReadLeaseMessage.Ask(loop: 3, at: moment(9)))
        for message in [grant, .ask(ask), .grant(ask, loop: 2, loopCount: 2)] {
            var outbox = PeerOutbox(.replication, linkForLong: .control)
            ReplicationCodec.append(message, to: Self.b, in: &outbox)
            let bytes = Array(outbox.drainMessages()[0].payload.dropFirst(4))
            let isValid = message != .grant(ask, loop: 2, loopCount: 2)
            #expect(ReplicationCodec.readLease(in: bytes.span) == (isValid ? message : nil))
            for damaged in [bytes.dropLast(), bytes + [0]] as [[UInt8]] {
                #expect(ReplicationCodec.readLease(in: damaged.span) == nil)
            }
        }
    }

    @Test func aCopyAnswersNothingBetweenThePiecesOfAWrite() throws {
        let network = try ReplicaNetwork.settled()
        let (primary, copy) = (network[0], network[1])
        func streamPiece(key: UInt64) {
            let version = primary.clock.stamp(now: network.moment(at: primary).wall)
            let entry = ReplicaEntry(keyHash: key, version: version, content: .drop(.deleted, leavesTombstone: true))
            _ = primary.store.apply(entry)
            primary.replica.executed(nil, behind: [entry])
            network.perform(primary.replica.flush(&primary.store, at: network.moment(at: primary)), primary)
            network.run(for: 20)
        }
        #expect(copy.replica.leaseGiver == primary.id)
        streamPiece(key: 7)
        #expect(copy.replica.leaseGiver == nil)
        _ = try network.write(.put(1), key: 1)
        #expect(copy.replica.leaseGiver == primary.id)
        streamPiece(key: 8)
        network.run(for: 900)
        #expect(copy.replica.leaseGiver == nil)
        network.run(for: 150)
        #expect(copy.replica.leaseGiver == primary.id)
    }

    @Test(arguments: [true, false])
    func aRemovalWaitsForTheLeaseOfALivingCopyOnly(isAlive: Bool) throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        network[0].replica.readLeasesGranted = [network[1].id: network.now + 400]
        if isAlive { network.pause(1, for: 600) } else { network.kill(1) }
        let id = network.clients.issue(.put(1), key: 1, at: 0, network)
        network.run(for: 390)
        #expect((network.clients.result(of: id) == nil) == isAlive)
        network.run(for: 30)
        #expect(network.clients.result(of: id) != nil)
    }
}
