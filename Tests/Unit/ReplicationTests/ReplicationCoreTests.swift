import Cluster
import Reactor
import Replication
import TestSupport
import Testing

/// Tests the view of the peers that a node gives its replicas, and when they may trust it. The node is n1 of three.
struct ReplicationCoreTests {
    private static let identities = (1...3).map { number in
        PeerIdentity(
            id: NodeID("n\(number)")!, uid: NodeUID(high: 0, low: UInt64(number)), boot: BootID(rawValue: 7))
    }
    private static let roster = Roster(
        cluster: "test", generation: 1,
        nodes: (1...3).map {
            RosterNode(id: NodeID("n\($0)")!, host: "127.0.0.1", peer: 7_400 + $0, http: 8_080, resp: 6_380)
        }, replicas: 2)

    private static func moment(_ time: MonotonicTime) -> Moment {
        Moment(monotonic: time, wall: WallTime(milliseconds: 1_800_000_000_000 + time.milliseconds))
    }

    private static func snapshot(
        linked: [Int], _ conditions: ClusterCondition..., astray: [NodeID] = []
    ) -> ClusterSnapshot {
        let members = identities.indices.map { index in
            Member(
                id: identities[index].id, identity: identities[index], incarnation: .none,
                state: index == 0 || linked.contains(index) ? .alive : .unreachable, lag: 0, heardAgo: nil)
        }
        return ClusterSnapshot(
            own: identities[0], roster: roster, members: members,
            placement: Placement(order: PlacementOrder(of: roster), skipping: []),
            links: Dictionary(uniqueKeysWithValues: linked.map { (identities[$0].id, 1) }),
            conditions: conditions.map { ($0, "") }, clocksAstray: astray, isJoined: true)
    }

    private func makeCore() -> ReplicationCore {
        let own = CopyID(node: Self.identities[0].id, boot: Self.identities[0].boot)
        return ReplicationCore(own: own, settings: ReplicationSettings(), at: Self.moment(0))
    }

    private func words(_ directives: [ReplicationCore.Directive]) -> [String] {
        directives.compactMap { directive in
            switch directive {
            case .mistrust: "mistrust"
            case .trust: "trust"
            case .view, .show, .send, .readTags: nil
            }
        }
    }

    /// Every tick from one time to another.
    private func run(_ core: inout ReplicationCore, _ times: StrideTo<MonotonicTime>) -> [String] {
        times.flatMap { time in words(core.checkForStall(at: Self.moment(time)) + core.tick()) }
    }

    @Test func aNodeThatHearsNoPeersEventuallyTrustsItself() {
        var core = makeCore()
        #expect(words(core.adopt(Self.snapshot(linked: []))) == [])
        #expect(run(&core, stride(from: 100, to: 5_000, by: 100)) == ["trust"])
    }

    /// Otherwise, the data that it served alone would replace the data of all other nodes.
    @Test func aRefusedNodeMistrustsItselfUntilAPeerAcceptsIt() {
        var core = makeCore()
        _ = core.adopt(Self.snapshot(linked: [], .rosterWithoutNode))
        #expect(run(&core, stride(from: 100, to: 20_000, by: 100)) == [])
        _ = core.adopt(Self.snapshot(linked: [1, 2], .rosterWithoutNode))
        #expect(run(&core, stride(from: 20_000, to: 25_000, by: 100)) == ["trust"])
    }

    /// Whether n2 was told last that this node leaves; nil: it was told nothing.
    private func toldToLeave(_ directives: [ReplicationCore.Directive]) -> Bool? {
        let messages = directives.compactMap { directive -> StateMessage? in
            guard case .send(let message) = directive, message.type == .state, message.to == Self.identities[1].id
            else { return nil }
            return try? StateMessage(decoding: message.payload.span)
        }
        return messages.compactMap { if case .leaving(let isLeaving) = $0 { isLeaving } else { nil } }.last
    }

    /// The others would keep it from its partitions for ever, or hand them back to it while it leaves.
    @Test func whetherANodeLeavesIsToldAgainWhateverWasLost() {
        var core = makeCore()
        _ = core.adopt(Self.snapshot(linked: [1, 2]))
        #expect(toldToLeave(core.setLeaving(true)) == true)
        _ = core.adopt(Self.snapshot(linked: [2]))
        #expect(toldToLeave(core.setLeaving(false)) == nil)
        #expect(toldToLeave(core.adopt(Self.snapshot(linked: [1, 2]))) == false)

        #expect(toldToLeave(core.setLeaving(true)) == true)
        let later = stride(from: MonotonicTime(milliseconds: 100), to: 21_000, by: 100).map { time in
            toldToLeave(core.checkForStall(at: Self.moment(time)) + core.tick())
        }
        #expect(later.contains(true) && !later.contains(false))
    }

    /// Cache rule: clean stop.
    @Test(arguments: [false, true]) func aStoppingNodeKeepsItsCopiesUnlessItWasDrained(wasDrained: Bool) throws {
        var core = makeCore()
        _ = core.adopt(Self.snapshot(linked: [1, 2]))
        #expect(toldToLeave(core.setLeaving(wasDrained) + core.beginStopping()) == true)
        let view = try #require(core.view).view(of: PartitionID(rawValue: 0))
        #expect(view.isLeaving && view.isStopping == !wasDrained)
    }

    @Test func aNodeMistrustsItselfOnceItsPeersRefuseIt() {
        var core = makeCore()
        _ = core.adopt(Self.snapshot(linked: [1, 2]))
        #expect(run(&core, stride(from: 100, to: 5_000, by: 100)) == ["trust"])
        #expect(words(core.adopt(Self.snapshot(linked: [], .rosterWithoutNode))) == ["mistrust"])
        #expect(run(&core, stride(from: 5_000, to: 20_000, by: 100)) == [])
    }

    /// Cache rule: stalls.
    @Test func aStalledNodeMistrustsItselfUntilAPeerUpdatesIt() {
        var core = makeCore()
        _ = core.adopt(Self.snapshot(linked: [1]))
        #expect(run(&core, stride(from: 100, to: 5_000, by: 100)) == ["trust"])
        let asked = core.checkForStall(at: Self.moment(9_000)).contains { directive in
            if case .send(let message) = directive { message.type == .state } else { false }
        }
        #expect(asked && !core.isTrusted)
        let peer = CopyID(node: Self.identities[1].id, boot: Self.identities[1].boot)
        #expect(
            words(core.handleStateMessage(.answer(round: 2, isSound: true, time: Self.moment(9_000).wall), from: peer))
                == [])
        #expect(words(core.handleTagsRead(of: peer.node)) == ["trust"])
    }

    /// A version from a clock that is far ahead would beat every later write to its key.
    @Test func aNodeMistrustsItselfWhileItsClockIsAnHourAhead() {
        var core = makeCore()
        _ = core.adopt(Self.snapshot(linked: [1, 2]))
        #expect(run(&core, stride(from: 100, to: 5_000, by: 100)) == ["trust"])
        let hour: Interval = 3_600_000
        for (round, time) in stride(from: 5_000, to: 15_000, by: 100).enumerated() {
            let moment = Moment(
                monotonic: MonotonicTime(milliseconds: UInt64(time)),
                wall: Self.moment(MonotonicTime(milliseconds: UInt64(time))).wall + hour)
            let directives = core.checkForStall(at: moment) + core.tick()
            #expect(words(directives) == (round == 0 ? ["mistrust"] : []))
            answer(&core, directives, time: Self.moment(MonotonicTime(milliseconds: UInt64(time))).wall)
            #expect(!core.isTrusted)
        }
        // Set right again, it asks anew.
        answer(&core, core.checkForStall(at: Self.moment(15_000)), time: Self.moment(15_000).wall)
        #expect(core.isTrusted)
    }

    /// Both peers answer what they were asked.
    private func answer(_ core: inout ReplicationCore, _ directives: [ReplicationCore.Directive], time: WallTime) {
        for directive in directives {
            guard case .send(let message) = directive, message.type == .state,
                case .ask(let round, _) = try? StateMessage(decoding: message.payload.span),
                let peer = Self.identities.first(where: { $0.id == message.to })
            else { continue }
            let copy = CopyID(node: peer.id, boot: peer.boot)
            _ = core.handleStateMessage(.answer(round: round, isSound: true, time: time), from: copy)
            _ = core.handleTagsRead(of: peer.id)
        }
    }

    /// Others take its partitions over (cache rule: clock skew).
    @Test func aNodeWithAWrongClockIsAbsentToOthersAndSeesItselfAsRefused() {
        func view(astray: Int) -> ReplicationView {
            let snapshot = Self.snapshot(linked: [1, 2], astray: [Self.identities[astray].id])
            return ReplicationView(snapshot, suspectSince: [:], leaving: [], isLeaving: false, now: 0)
        }
        #expect(view(astray: 1).peers.map(\.isPresent) == [false, true] && !view(astray: 1).isRefused)
        #expect(view(astray: 0).peers.map(\.isPresent) == [true, true] && view(astray: 0).isRefused)
    }
}
