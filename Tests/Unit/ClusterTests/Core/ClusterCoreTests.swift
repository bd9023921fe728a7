import Cluster
import Reactor
import TestSupport
import Testing

/// Whole nodes: links, membership, roster, clock and placement together.
struct ClusterCoreTests {
    static func roster(_ generation: Int, _ count: Int = 3, replicas: Int = 2) -> Roster {
        Roster(
            cluster: "test", generation: generation,
            nodes: (1...count).map { RosterTests.node("n\($0)", peer: 7_400 + $0) }, replicas: replicas)
    }

    static func started(_ count: Int = 3, departureTime: Interval = 0) -> CoreNetwork {
        let network = CoreNetwork()
        network.departureTime = departureTime
        for index in 1...count { network.start("n\(index)", roster(1, count)) }
        #expect(network.run(atMost: 2_000) { network.isWhole })
        network.run(for: 1_000)
        return network
    }

    @Test(arguments: [1, 2, 3, 5]) func nodesOfOneFileAreOneClusterWithinASecond(count: Int) {
        let network = CoreNetwork()
        for index in 1...count { network.start("n\(index)", Self.roster(1, count)) }
        #expect(network.run(atMost: 1_000) { network.isWhole })
        #expect(network.conditions("n1") == [])
    }

    @Test func nothingIsSentBeforeTheFirstRosterIsOnTheDisk() {
        let network = CoreNetwork()
        network.start("n1", Self.roster(1), diskTime: nil)
        network.start("n2", Self.roster(1))
        network.start("n3", Self.roster(1))
        network.run(for: 3_000)
        #expect(network.writes[CoreNetwork.id("n1")] == nil)
        network.give("n1", .rosterSaved(Self.roster(1).version))
        #expect(network.run(atMost: 6_000) { network.isWhole })
    }

    @Test func theFirstRosterIsTriedAgainUntilItIsOnTheDisk() {
        let network = CoreNetwork()
        network.start("n1", Self.roster(1), diskTime: nil)
        network.start("n2", Self.roster(1, 2))
        for count in 1...3 {
            #expect(network.directed("n1").count { if case .persist = $0 { true } else { false } } == count)
            network.give("n1", .rosterNotSaved(Self.roster(1).version, reason: "no space"))
            #expect(network.conditions("n1") == [.rosterNotSaved])
            network.run(for: 1_100)
        }
        // With the file of another generation too.
        network.give("n1", .file(Self.roster(2, 2)))
        network.give("n1", .rosterNotSaved(Self.roster(1).version, reason: "no space"))
        network.give("n1", .rosterSaved(Self.roster(2, 2).version))
        #expect(network.conditions("n1") == [])
        #expect(network.run(atMost: 6_000) { network.isWhole && network.core("n2").roster == Self.roster(2, 2) })
    }

    @Test func nodeThatIsAloneHasJoinedWhenTheOthersHadTheTime() {
        let network = CoreNetwork()
        network.start("n1", Self.roster(1))
        network.run(for: MonotonicTime(milliseconds: MembershipSettings().suspectAfter.milliseconds - 1))
        #expect(!network.core("n1").isJoined)
        // A timer that fires a moment too early, as one that counts from the start of a turn does.
        network.give("n1", .wake)
        #expect(!network.core("n1").isJoined)
        #expect(network.run(atMost: 2) { network.core("n1").isJoined })
        network.run(for: 1_000)
        #expect(network.directed("n1").count { if case .joined = $0 { true } else { false } } == 1)
    }

    @Test func nodeHasJoinedWhenAllAreHeardOf() {
        let network = CoreNetwork()
        for index in 1...3 { network.start("n\(index)", Self.roster(1)) }
        #expect(network.run(atMost: 500) { ["n1", "n2", "n3"].allSatisfy { network.core($0).isJoined } })
    }

    // MARK: Messages of others

    private func received(_ network: CoreNetwork, by name: String) -> [(String, FrameType, [UInt8])] {
        network.directed(name).compactMap {
            if case .message(let peer, _, let type, let bytes) = $0 { (peer.id.text, type, bytes) } else { nil }
        }
    }

    private func unsent(_ network: CoreNetwork, by name: String) -> [[UInt8]] {
        network.directed(name).compactMap { if case .unsent(.exchange, let bytes, _) = $0 { bytes } else { nil } }
    }

    @Test func messagesArriveInTheirOrderOverEitherLink() {
        let network = Self.started()
        let types = [FrameType.replication, .records, .exchange, .state, .replication]
        network.give(
            "n1",
            .send(types.enumerated().map { PeerMessage($1, [UInt8($0)], to: CoreNetwork.id("n2")) }))
        network.give("n1", .send([PeerMessage(.exchange, [9], to: CoreNetwork.id("n2"), over: .bulk)]))
        network.run(for: 50)
        #expect(received(network, by: "n2").map(\.0) == Array(repeating: "n1", count: 6))
        #expect(received(network, by: "n2").map(\.1) == types + [.exchange])
        #expect(received(network, by: "n2").map(\.2) == [[0], [1], [2], [3], [4], [9]])
        let kinds = network.directed("n2").compactMap {
            if case .message(_, let kind, _, _) = $0 { kind } else { nil }
        }
        #expect(kinds == [.control, .control, .control, .control, .control, .bulk])
        #expect(received(network, by: "n3").isEmpty)
    }

    /// Requests are sent elsewhere then; all else is told again anyway.
    @Test func exchangeWithoutALinkIsTold() {
        let network = Self.started()
        network.kill("n2")
        network.run(for: 10)
        network.give(
            "n1",
            .send([
                PeerMessage(.exchange, [1], to: CoreNetwork.id("n2")),
                PeerMessage(.replication, [2], to: CoreNetwork.id("n2")),
                PeerMessage(.exchange, [3], to: CoreNetwork.id("n2"), over: .bulk),
                PeerMessage(.exchange, [4], to: CoreNetwork.id("n3")),
            ]))
        network.run(for: 10)
        #expect(unsent(network, by: "n1") == [[1], [3]])
        #expect(received(network, by: "n3").map(\.2) == [[4]])
    }

    @Test func exchangeForWhichThereIsNoRoomIsTold() {
        let network = Self.started()
        let link = network.core("n1").linkNumber(of: network.core("n1").members[1])!
        network.give(
            "n1", .link(.undelivered(ConnectionID(rawValue: link), Frame(type: .exchange, payload: [1, 2]))))
        network.give("n1", .link(.undelivered(ConnectionID(rawValue: link), Frame(type: .records, payload: [3]))))
        #expect(unsent(network, by: "n1") == [[1, 2]])
    }

    @Test func linkHasAnotherNumberAfterEachBreak() {
        let network = Self.started()
        func number() -> UInt64? { network.core("n1").linkNumber(of: network.core("n1").members[1]) }
        func told() -> Int { network.directed("n1").count { if case .links = $0 { true } else { false } } }
        let (first, before) = (number(), told())
        #expect(first != nil)
        network.kill("n2")
        network.run(for: 10)
        #expect(number() == nil && told() == before + 1)
        let lost = network.directed("n1").compactMap { if case .lost(let id) = $0 { id.text } else { nil } }
        // Once for each kind of link.
        #expect(lost == ["n2", "n2"])
        network.start("n2", Self.roster(1))
        #expect(network.run(atMost: 6_000) { number() != nil })
        #expect(number() != first)
        let after = told()
        network.run(for: 5_000)
        #expect(told() == after)
    }

    /// A link that has never been down: what is sent on the second connection may overtake what was sent on the first.
    @Test func linkHasAnotherNumberWhenAConnectionTakesThePlaceOfAnother() throws {
        let network = Self.started()
        func number() -> UInt64? { network.core("n1").linkNumber(of: network.core("n1").members[1]) }
        let first = try #require(number())
        network.give("n1", .link(.outdated(ConnectionID(rawValue: first))))
        #expect(network.run(atMost: 1_000) { number() != first })
        #expect(number() != nil)
        #expect(network.core("n1").members[1].state == .alive)
    }

    // MARK: Rosters

    @Test func fourthNodeIsKnownToAllWhenOneFileHasIt() {
        let network = Self.started()
        network.start("n4", Self.roster(2, 4))
        network.run(for: 2_000)
        #expect(network.core("n2").members.count == 3)
        network.give("n1", .file(Self.roster(2, 4)))
        #expect(network.run(atMost: 5_000) { network.isWhole && network.core("n3").members.count == 4 })
        for name in ["n1", "n2", "n3", "n4"] { #expect(network.saved[CoreNetwork.id(name)] == Self.roster(2, 4)) }
    }

    @Test func nodeThatARosterAddsOwnsNothingBeforeItIsHeard() {
        let network = Self.started()
        network.give("n1", .file(Self.roster(2, 4)))
        #expect(network.run(atMost: 2_000) { network.core("n3").members.count == 4 })
        network.run(for: 500)
        for name in ["n1", "n2", "n3"] {
            let placement = network.core(name).placement
            #expect(PartitionID.all.allSatisfy { !placement.owners(of: $0).contains(CoreNetwork.id("n4")) })
        }
    }

    @Test func rosterThatIsReadWhileTheFirstIsBeingKeptIsThatOfAllCores() {
        let network = CoreNetwork()
        network.start("n1", Self.roster(1), diskTime: nil)
        network.give("n1", .file(Self.roster(2, 4)))
        network.give("n1", .rosterSaved(Self.roster(2, 4).version))
        #expect(network.core("n1").members.count == 4)
        for name in ["n2", "n3", "n4"] { network.start(name, Self.roster(2, 4)) }
        #expect(network.run(atMost: 2_000) { network.isWhole })
    }

    @Test func staleFileIsRefusedWithTheNumberToWrite() {
        let network = Self.started()
        network.give("n2", .file(Self.roster(1, replicas: 1)))
        #expect(network.directed("n2").contains { if case .ruling(.refused(write: 2)) = $0 { true } else { false } })
        #expect(network.conditions("n2") == [.rosterStaleChange])
        network.give("n2", .file(Self.roster(2, replicas: 1)))
        #expect(network.run(atMost: 2_000) { network.core("n1").roster == Self.roster(2, replicas: 1) })
        #expect(network.conditions("n2") == [])
    }

    /// Nothing that depends on a roster is said before it is on the disk.
    @Test func adoptedRosterIsOnTheDiskBeforeItIsNamed() {
        let network = Self.started()
        network.nodes[CoreNetwork.id("n2")]!.diskTime = nil
        network.give("n2", .file(Self.roster(2, 4)))
        network.run(for: 5_000)
        for name in ["n1", "n2", "n3"] { #expect(network.core(name).roster == Self.roster(1)) }
        network.give("n2", .rosterSaved(Self.roster(2, 4).version))
        #expect(network.run(atMost: 1_000) { network.core("n3").roster == Self.roster(2, 4) })
    }

    @Test func twoOperatorsWithOneGenerationEndWithOneRosterAndACondition() {
        let network = Self.started()
        let (one, other) = (Self.roster(2, replicas: 1), Self.roster(2, replicas: 3))
        network.give("n1", .file(one))
        network.give("n2", .file(other))
        let winner = one.hash < other.hash ? one : other
        #expect(network.run(atMost: 3_000) { network.isWhole && network.core("n3").roster == winner })
        network.run(for: 1_000)
        #expect(
            network.conditions("n1").contains(.rosterConflict) || network.conditions("n2").contains(.rosterConflict))
        network.give("n3", .file(Self.roster(3)))
        #expect(network.run(atMost: 3_000) { network.isWhole && network.core("n1").roster == Self.roster(3) })
        for name in ["n1", "n2", "n3"] { #expect(network.conditions(name) == []) }
    }

    @Test func nodeThatStartsAgainWithAnOldFileHasTheRosterThatItKept() {
        let network = Self.started()
        network.give("n1", .file(Self.roster(2, replicas: 3)))
        #expect(network.run(atMost: 2_000) { network.core("n3").roster == Self.roster(2, replicas: 3) })
        network.kill("n3")
        network.run(for: 1_000)
        network.start("n3", Self.roster(1))
        #expect(network.core("n3").roster == Self.roster(2, replicas: 3))
        #expect(network.run(atMost: 2_000) { network.isWhole })
    }

    @Test func nodeThatOthersDoNotHaveYetIsUnknownUntilTheyDo() {
        let network = Self.started()
        network.start("n4", Self.roster(2, 4))
        network.run(for: 2_000)
        #expect(network.core("n4").snapshot.isUnauthenticated)
        #expect(!network.core("n1").snapshot.isUnauthenticated)
        network.give("n1", .file(Self.roster(2, 4)))
        #expect(network.run(atMost: 8_000) { network.isWhole })
        #expect(!network.core("n4").snapshot.isUnauthenticated)
    }

    @Test func removedNodeHearsOfItAndLeaves() {
        let network = Self.started(4)
        network.give("n1", .file(Self.roster(2, 3)))
        network.run(for: 3_000)
        #expect(network.core("n4").roster == Self.roster(2, 3))
        #expect(network.conditions("n4") == [.rosterWithoutNode])
        #expect(network.core("n1").members.map(\.id.text) == ["n1", "n2", "n3"])
        // And is back when a later one has it.
        network.give("n2", .file(Self.roster(3, 4)))
        #expect(network.run(atMost: 8_000) { network.isWhole && network.core("n4").roster == Self.roster(3, 4) })
        #expect(network.conditions("n4") == [])
    }

    /// What only they hold has to reach others first (cache rule: surplus replicas). n4 is there until nobody needs it,
    /// n3 for good.
    @Test(.optimisedOnly) func removedNodesStayLinkedUntilTheyDepart() {
        let network = Self.started(4, departureTime: 20_000)
        network.give("n1", .file(Self.roster(2, 2)))
        network.run(for: 3_000)
        for name in ["n1", "n2", "n3", "n4"] {
            let core = network.core(name)
            #expect(core.members.map(\.id.text) == ["n1", "n2"])
            #expect(core.departing.map(\.id.text) == ["n3", "n4"] && core.departing.allSatisfy(\.isPresent))
            #expect(core.departing.filter { $0.id != core.own.id }.allSatisfy { core.linkNumber(of: $0) != nil })
            #expect(core.placement.order.nodes.map(\.id.text) == ["n1", "n2"])
        }
        network.give("n4", .depart)
        #expect(network.run(atMost: 500) { network.core("n1").departing.map(\.id.text) == ["n3"] })
        #expect(network.run(atMost: 20_000) { network.core("n1").departing.isEmpty })
        network.run(for: 5_000)
        #expect(["n1", "n2", "n3", "n4"].allSatisfy { network.core($0).departing.isEmpty })
    }

    /// It would take over what only the removed node holds.
    @Test func nodeThatStartsHearsOfThoseThatDepart() {
        let network = Self.started(3, departureTime: 60_000)
        network.give("n1", .file(Self.roster(2, 2)))
        network.run(for: 1_000)
        network.kill("n2")
        network.run(for: 100)
        network.start("n2", Self.roster(2, 2))
        var isLinked = false
        let hasHeard = network.run(atMost: 3_000) {
            let core = network.core("n2")
            isLinked = !core.snapshot.links.isEmpty
            #expect(!isLinked || core.departing.first?.isPresent ?? false)
            return core.departing.first.flatMap { core.linkNumber(of: $0) } != nil
        }
        #expect(hasHeard && isLinked)
        network.give("n3", .depart)
        #expect(network.run(atMost: 500) { network.core("n2").departing.isEmpty })
    }

    @Test func removedNodeThatIsGoneIsNotWaitedFor() {
        let network = Self.started(3, departureTime: 60_000)
        network.give("n1", .file(Self.roster(2, 2)))
        network.run(for: 1_000)
        network.kill("n3")
        #expect(
            network.run(atMost: 6_000) { network.core("n1").departing.isEmpty && network.core("n2").departing.isEmpty })
    }

    @Test func departuresOutlastARestartOfEitherSide() {
        let network = Self.started(2, departureTime: 60_000)
        network.give("n1", .file(Self.roster(2, 1)))
        network.run(for: 1_000)
        for name in ["n1", "n2"] {
            let departing = network.core(name).departingNodes(under: Self.roster(2, 1))
            network.kill(name)
            network.run(for: 6_000)
            network.start(name, Self.roster(name == "n1" ? 2 : 1, name == "n1" ? 1 : 2), formerPeers: departing)
            #expect(network.run(atMost: 8_000) { network.core("n1").snapshot.links.count == 1 })
            #expect(network.core("n1").departing.map(\.id.text) == ["n2"])
        }
    }

    @Test func removedNodeThatIsTakenBackIsAMemberAsBefore() {
        let network = Self.started(3, departureTime: 60_000)
        network.give("n1", .file(Self.roster(2, 2)))
        network.run(for: 1_000)
        network.give("n2", .file(Self.roster(3, 3)))
        #expect(network.run(atMost: 2_000) { network.isWhole && network.core("n3").roster == Self.roster(3, 3) })
        #expect(network.core("n1").departing.isEmpty && network.conditions("n3") == [])
    }

    // MARK: Members and placement

    @Test func lostMemberChangesThePlacementOfAllAlike() {
        let network = Self.started()
        let before = network.core("n1").placement
        network.kill("n3")
        network.run(for: 2_000)
        let (one, other) = (network.core("n1").placement, network.core("n2").placement)
        #expect(one.epoch == other.epoch)
        #expect(one.epoch != before.epoch)
        #expect(network.directed("n1").contains { if case .placement(one) = $0 { true } else { false } })
        network.start("n3", Self.roster(1))
        #expect(network.run(atMost: 3_000) { network.isWhole })
        #expect(network.core("n1").placement == before)
    }

    @Test func nodeThatStopsHasLeftAndIsNotMissed() {
        let network = Self.started()
        network.give("n3", .leave)
        network.run(for: 5)
        network.kill("n3")
        network.run(for: 5_000)
        for name in ["n1", "n2"] {
            #expect(network.core(name).members[2].state == .left)
            let states = network.directed(name).compactMap { directive -> MemberState? in
                guard case .event(let event) = directive, event.id == CoreNetwork.id("n3") else { return nil }
                return event.state
            }
            #expect(states == [.alive, .left])
        }
    }

    // MARK: Clocks

    /// Cache rule: clock skew.
    @Test func heartbeatsCarryAndMergeTheClock() {
        let network = CoreNetwork()
        for (name, error) in [("n1", 0), ("n2", 400), ("n3", -300)] {
            network.start(name, Self.roster(1), clockError: error)
        }
        network.run(for: 2_000)
        // n2 is 400 ms ahead of n1, which has learnt of it; n3 is too far behind to believe it.
        #expect(network.core("n1").clock.latest >> 16 > (network.now + 1_000_000 + 100).milliseconds)
        #expect(network.conditions("n1") == [])
        #expect(network.conditions("n3") == [.clockAhead])
        #expect(network.core("n3").clocksAhead == [CoreNetwork.id("n2")])
    }

    @Test func clockThatIsAnHourAheadIsRefusedByAllAndNamed() {
        let network = CoreNetwork()
        for name in ["n1", "n2", "n3"] {
            network.start(name, Self.roster(1), clockError: name == "n2" ? 3_600_000 : 0)
        }
        network.run(for: 2_000)
        for name in ["n1", "n3"] {
            #expect(network.core(name).clocksAhead == [CoreNetwork.id("n2")])
            #expect(network.core(name).clock.latest >> 16 <= (network.now + 1_000_000).milliseconds)
        }
        #expect(network.core("n2").clocksAhead == [])
        for name in ["n1", "n2", "n3"] {
            #expect(network.core(name).clocksAstray == [CoreNetwork.id("n2")])
            #expect(network.conditions(name).contains(.clockAstray))
        }
        network.nodes[CoreNetwork.id("n2")]!.clockError = 0
        // The node's stamps remain, and the others wait until its clock agrees with theirs again.
        network.kill("n2")
        network.start("n2", Self.roster(1))
        #expect(network.run(atMost: 3_000) { network.conditions("n1") == [] && network.conditions("n3") == [] })
    }

    @Test func clockThatIsSetRightIsTakenAgainWithoutARestart() {
        let network = CoreNetwork()
        for name in ["n1", "n2", "n3"] { network.start(name, Self.roster(1), clockError: name == "n2" ? 600 : 0) }
        func areAstray(_ ids: [NodeID]) -> Bool {
            ["n1", "n2", "n3"].allSatisfy { network.core($0).clocksAstray == ids }
        }
        let second = CoreNetwork.id("n2")
        #expect(network.run(atMost: 2_000) { areAstray([second]) })
        // As far as may be: with a little less or more each time its node would come and go.
        network.nodes[second]!.clockError = 450
        network.run(for: 2_000)
        #expect(areAstray([second]))
        network.nodes[second]!.clockError = 0
        #expect(network.run(atMost: 2_000) { areAstray([]) })
        #expect(network.conditions("n1") == [])
    }

    /// n1 alone finds n3 ahead: one of three is not most, one of two is.
    @Test func theClockVerdictDependsOnWhichNodesArePresent() {
        let network = CoreNetwork()
        for (name, error) in [("n1", -300), ("n2", 0), ("n3", 300)] {
            network.start(name, Self.roster(1), clockError: error)
        }
        network.run(for: 2_000)
        #expect(network.core("n1").clocksAhead == [CoreNetwork.id("n3")] && network.core("n1").clocksAstray == [])
        network.kill("n2")
        #expect(
            network.run(atMost: 5_000) {
                ["n1", "n3"].allSatisfy { network.core($0).clocksAstray == [CoreNetwork.id("n3")] }
            })
    }

    // MARK: Requests

    @Test func requestIsAnsweredByTheOtherNode() {
        let network = Self.started()
        network.give("n1", .ask(7, of: CoreNetwork.id("n2"), payload: [1, 2, 3], deadline: network.now + 500))
        network.run(for: 10)
        guard case .asked(let token, let peer, [1, 2, 3], _) = network.directed("n2").last else {
            Issue.record("nothing was asked: \(network.directed("n2").suffix(1))")
            return
        }
        #expect(peer == network.nodes[CoreNetwork.id("n1")]!.identity)
        network.give("n2", .answer(token, payload: [4]))
        network.run(for: 10)
        #expect(network.directed("n1").contains { if case .answered(7, .answer([4])) = $0 { true } else { false } })
    }

    @Test func requestThatNobodyAnswersEndsAtItsDeadline() {
        let network = Self.started()
        let deadline = network.now + 300
        network.give("n1", .ask(7, of: CoreNetwork.id("n2"), payload: [], deadline: deadline))
        network.run(for: 299)
        #expect(!network.directed("n1").contains { if case .answered = $0 { true } else { false } })
        network.run(for: 2)
        #expect(network.directed("n1").contains { if case .answered(7, .timedOut) = $0 { true } else { false } })
    }

    // MARK: Determinism

    @Test func sameSeedDoesTheSame() {
        func trace() -> [String] {
            let network = CoreNetwork(seed: 99)
            for index in 1...4 { network.start("n\(index)", Self.roster(1, 4)) }
            network.run(for: 2_000)
            network.kill("n2")
            network.run(for: 2_000)
            return (1...4).map { "\(network.directed("n\($0)"))" } + [network.writes.values.sorted().description]
        }
        #expect(trace() == trace())
    }
}
