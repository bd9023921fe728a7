import Cluster
import Reactor
import Simulator
import TestSupport
import Testing

@testable import Replication

struct TreeTransfersTests {
    private var store = NaiveReplicaStore()
    private var trees = TreeTransfers()

    private static let version = Version(time: 7, node: 1)
    private static let sender = PartSamples.a

    /// A backlog whose pull 4 of key 9 has begun.
    init() {
        trees.beginBacklog(of: Self.sender, link: 1, at: 0)
        _ = trees.hold(Self.message(.stub), from: Self.sender.node)
        let keyHash = trees.beginPull(from: Self.sender.node, number: 4, &store, at: 0)
        #expect(keyHash == 9)
    }

    private static func message(_ content: ReplicaEntry.Content) -> ReplicationMessage {
        let entry = ReplicaEntry(keyHash: 9, version: version, content: content)
        return ReplicationMessage(
            partition: PartitionID(rawValue: 0), primaryEpoch: .none, body: .exchanged(session: 1, [entry]))
    }

    private static func gone(_ number: UInt64) -> ReplicationMessage.Part {
        ReplicationMessage.Part(number: number, version: .zero, bytes: [], next: nil)
    }

    @Test mutating func laterMessagesWaitForThePullUntilTheBacklogIsTooLong() {
        let large = Self.message(.put([UInt8](repeating: 0, count: ReplicationLimits.backlogBytesMax)))
        let nexts = [Self.message(.stub), large].map { trees.hold($0, from: Self.sender.node) }
        #expect(nexts == [.wait, .giveUp])
    }

    @Test mutating func partsOfAnotherPullOrSenderAreIgnored() {
        let nexts = [(3, Self.sender), (4, PartSamples.b)].map { trees.notePart(Self.gone($0), from: $1, at: 5) }
        #expect(nexts == [nil, nil] && trees.backlogs[Self.sender.node]?.heardAt == 0)
    }

    @Test mutating func aTreeThatIsGoneEndsThePullAndTheBacklogIsReplayedOnce() {
        let next = trees.notePart(Self.gone(4), from: Self.sender, at: 5)
        let keyHash = trees.beginPull(from: Self.sender.node, number: 5, &store, at: 5)
        #expect(next == .pull && keyHash == nil)

        let counts = (0..<2).map { _ in trees.beginReplay(of: Self.sender.node)?.messages.count }
        #expect(counts == [1, nil] && trees.isReplaying)
    }

    @Test mutating func aLoanServesOnlyItsPullAndEndsWhenIdle() {
        let id = PartSamples.b.node
        trees.lend(store.emptyTree(), Self.version, to: id, pullNumber: 2, at: 0)
        let other = trees.takePart(for: id, pullNumber: 1, from: 0, at: 1)
        trees.dropLoans(idleFor: .seconds(1), at: 1_000)
        let late = trees.takePart(for: id, pullNumber: 2, from: 0, at: 1_000)
        #expect(other == nil && late == nil)
    }
}
