import Cluster
import Reactor
import Replication
import Simulator
import TestSupport
import Testing

/// How copies become equal, and what has ended is forgotten (cache rules: record conflicts, surplus replicas,
/// tombstones, anti-entropy, migration). In each scenario n0 and n1 are the roster owners, n0 the first.
struct ReplicaHealingTests {
    /// Both sides of a split serve, and on healing the newest wins and deletes stay deleted
    /// (cache rules: record conflicts, surplus replicas).
    @Test func theSidesOfASplitComeTogether() throws {
        let network = try ReplicaNetwork.settled(nodes: 2, copies: 1)
        for key in 1...4 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key) }
        network.cut(0, 1)
        network.run(for: 4_000)
        #expect(network[1].replica.record?.isPartial == true)
        _ = try network.write(.put(100), key: 1, at: 1)
        _ = try network.write(.delete, key: 2, at: 1)
        _ = try network.write(.put(300), key: 9, at: 1)
        _ = try network.write(.delete, key: 3, at: 0)
        _ = try network.write(.put(400), key: 4, at: 0)
        network.heal()
        #expect(network.run(atMost: 6_000) { network.isSettled })
        #expect(network[0].replica.record?.primary == network[0].copy)
        #expect([1, 2, 3, 4, 9].map { network[0].store.value($0) } == [100, nil, nil, 400, 300])
        #expect(network[1].store.entryCount == 0)
    }

    /// Cache rule: overruling.
    @Test(arguments: [1, 2]) func aPrimaryThatKeptItsMajorityOverrulesACopyThatWasCutOff(_ away: Int) throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        _ = try network.write(.put(100), key: 1)
        network.cut(away, 0)
        network.cut(away, 3 - away)
        network.run(for: 4_000)
        #expect(
            network[away].replica.isServing
                && network[away].replica.mayHaveRival(at: MonotonicTime(milliseconds: .max - 1)))
        #expect(network[away].replica.cacheGrant.access == .noMajority)
        _ = try network.write(.put(200), key: 2, at: 0)
        network.heal()
        network.run(for: 3_000) { #expect(network[0].replica.isServing) }
        #expect(network.isSettled)
        for index in 0..<3 { #expect([1, 2].map { network[index].store.value($0) } == [100, 200]) }
    }

    /// Cache rule: overruling. When nodes start together, a copy can get the record of a primary that it does not see
    /// yet. It takes over, while the primary still has it as an equal follower. No write follows that would reveal the
    /// gap.
    @Test(arguments: [false, true]) func anOverruledFollowerBecomesCompleteAgainWithoutWrites(hasWritten: Bool) throws {
        let network = try ReplicaNetwork.settled()
        network.run(for: 2_000)
        let rival = network[1]
        network.blink(1, missing: 0)
        #expect(rival.replica.record?.primary == rival.copy)
        if hasWritten {
            let version = rival.clock.stamp(now: network.moment.wall)
            _ = rival.store.apply(NaiveReplicaStore.put(1, 100, version, expires: network.moment.wall + 60_000))
        }

        network.run(for: 500) { #expect(network[0].replica.isServing) }
        #expect(network.isSettled && rival.replica.isWhole)
        #expect(network[0].store.value(1) == (hasWritten ? 100 : nil))
    }

    /// Cache rule: lagging replicas. A lagging follower believes a third node's takeover for a moment, and drops the
    /// last write. A write that waits for all copies removes the follower at every step, which must not put off the
    /// probe.
    @Test(arguments: [false, true]) func aFollowerThatDroppedTheLastWriteBecomesCompleteAgain(isAwaited: Bool) throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        network.run(for: 2_000)
        network.pause(2, for: 300)
        let demand: AckDemand = isAwaited ? .copies(2, deadline: network.now + 10_000) : .usual
        network.put(100, key: 1, expiresIn: 600_000, demand: demand)
        network.run(for: 290)
        #expect(network[0].replica.record?.complete.contains(network[2].copy) == false)
        network.blink(1, missing: 0)
        network.learn(try #require(network[1].replica.record), at: 2)

        #expect(network.run(atMost: 5_000) { network[2].store.value(1) == 100 && network.isSettled })
        #expect(network[2].replica.isWhole)
    }

    /// Cache rule: complete replicas. A stand-in is removed once all owners are complete, but follows on while one of
    /// them is suspect.
    @Test func aRemovedStandInBecomesCompleteAgainWithoutWrites() throws {
        let network = try ReplicaNetwork.settled { $0.fillAfter = 100 }
        network.pause(1, for: 2_000)
        network.run(for: 1_500)
        #expect(network.published.contains { $0.record.complete.contains(network[2].copy) })
        #expect(network[0].replica.record?.complete.contains(network[2].copy) == false)
        #expect(network[0].replica.isFollowed(by: network[2].id))
        network.kill(1)
        #expect(network.run(atMost: 12_000) { network.isSettled })
    }

    /// The majority has newer writes, which the old primary would not show (cache rule: overruling).
    @Test(arguments: [true, false]) func aPrimaryThatWasAwayOverrulesNobody(isPaused: Bool) throws {
        let network = try ReplicaNetwork.settled(copies: 3)
        network.run(for: 2_000)
        if isPaused { network.pause(0, for: 4_000) } else { for other in 1...2 { network.cut(0, other) } }
        network.run(for: 3_900)
        #expect(network[1].replica.isServing)
        network.heal()
        #expect(network.run(atMost: 3_000) { network[0].replica.record?.primary == network[1].copy })
    }

    /// Values may be long and the link slow.
    @Test func aCopyIsFilledThoughAnswersTakeLongerThanASessionWaits() throws {
        let network = try ReplicaNetwork.settled()
        for key in 1...3 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key) }
        network.kill(1)
        network.run(for: 50)
        network.start(1)
        network.transferTime = 3_000
        #expect(network.run(atMost: 90_000) { network.isSettled })
    }

    /// Dropping after the primary alone had them lost a twice-copied write to one kill (cache rule: surplus replicas).
    @Test func aHolderKeepsWhatItHoldsUntilEnoughHoldIt() throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 1_000 }
        network.kill(1)
        network.run(for: 30)
        #expect(try network.write(.put(2), key: 2, at: 0).copies == 2)
        network.start(1)
        network.run(for: 8_000) {
            if network[2].store.value(2) == nil { #expect(network[1].store.value(2) == 2) }
        }
        #expect(network.isSettled)
        #expect(network[2].store.entryCount == 0)
    }

    /// Cache rule: tombstones.
    @Test func tombstonesAreForgottenOnceEveryNodeOfTheRosterKnows() throws {
        let network = try ReplicaNetwork.settled {
            $0.settlingTime = 5_000
            $0.compareInterval = 1_000
        }
        _ = try network.write(.put(1))
        network.kill(2)
        _ = try network.write(.delete)
        network.run(for: 20_000)
        #expect(network[0].store.tombstoneCount == 1 && network[1].store.tombstoneCount == 1)
        network.start(2)
        #expect(network.run(atMost: 20_000) { network[0].store.tombstoneCount + network[1].store.tombstoneCount == 0 })
        #expect(network.isSettled)
    }

    /// With owners only, a value written at an isolated non-owner came back (cache rule: tombstones).
    @Test func aLaterDeleteBeatsAWriteOnAnIsolatedNode() throws {
        let network = try ReplicaNetwork.settled(nodes: 2, copies: 1) {
            $0.settlingTime = 2_000
            $0.compareInterval = 1_000
        }
        network.cut(0, 1)
        network.run(for: 4_000)
        _ = try network.write(.put(1), at: 1)
        _ = try network.write(.delete)
        network.run(for: 15_000)
        network.heal()
        #expect(network.run(atMost: 8_000) { network.isSettled })
        #expect(network[0].store.entryCount == 0)
    }

    /// One tombstone for everything, also against a copy that was primary by itself and a node that is no owner
    /// (cache rule: tombstones).
    @Test(arguments: [1, 2]) func clearedKeysDoNotReturnFromANodeThatWasAway(copies: Int) throws {
        let network = try ReplicaNetwork.settled(nodes: 2, copies: copies) { $0.compareInterval = 1_000 }
        for key in 1...40 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key << 56) }
        network.cut(0, 1)
        network.run(for: 4_000)
        for key in 41...80 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key << 56, at: 1) }
        network.run(for: 100)
        network.clear()
        network.run(for: 100)
        #expect(network[0].store.entryCount == 0 && network[0].store.tombstoneCount == 1)
        _ = try network.write(.put(7), key: 7 << 56, at: 1)
        _ = try network.write(.put(8), key: 8 << 56, at: 0)
        network.heal()
        #expect(network.run(atMost: 8_000) { network.isSettled })
        #expect(network[0].store.entryCount == 2 && network[0].store.value(7 << 56) == 7)
        #expect(network[copies - 1].store.value(8 << 56) == 8)
    }

    /// Past the share of the budget, absent nodes are void (cache rule: tombstones).
    @Test func aNodeThatReturnsAfterTombstonesWereForgottenWithoutItIsEmptyHanded() throws {
        let network = try ReplicaNetwork.settled(nodes: 2, copies: 1) {
            $0.settlingTime = 5_000
            $0.compareInterval = 1_000
        }
        _ = try network.write(.put(1))
        network.cut(0, 1)
        network.run(for: 4_000)
        let lost = try network.write(.put(50), key: 7, at: 1)
        network.run(for: 100)
        _ = try network.write(.delete)
        network.run(for: 1_500)
        let moment = network.moment
        network.perform(network[0].replica.voidAbsent(&network[0].store, at: moment), network[0])
        #expect(network[0].store.tombstoneCount == 0)
        network.heal()
        let id = WriteID(high: 0, low: lost.request.id)
        var wasKnown = false
        network.run(for: 8_000) { wasKnown = wasKnown || network[0].replica.knows(id) }
        #expect(!wasKnown, "its client would be told that it is done")
        #expect(network.isSettled)
        #expect(network[0].store.entryCount == 0 && network[1].store.entryCount == 0)
    }

    /// Those who are there are asked at once (cache rule: tombstones).
    @Test func tombstonesThatTakeTooMuchGoWithinSeconds() throws {
        let network = try ReplicaNetwork.settled()
        network.kill(2)
        for key in 1...9 as ClosedRange<UInt64> { _ = try network.write(.delete, key: key) }
        let start = network.now
        while network[0].store.tombstoneCount > 0, network.now < start + 3_000 {
            network.perform(network[0].replica.voidAbsent(&network[0].store, at: network.moment), network[0])
            network.run(for: 200)
        }
        #expect(network[0].store.tombstoneCount == 0 && network[1].store.tombstoneCount == 0)
    }

    /// Cache rule: anti-entropy.
    @Test func aDifferenceThatNobodyKnowsOfIsRepaired() throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 1_000 }
        _ = try network.write(.put(1))
        network[1].store.dropAll()
        #expect(network.run(atMost: 1_500) { network[1].store.value(1) == 1 })
    }

    /// Only what differs is moved (cache rule: migration).
    @Test func aReturningCopySyncsByDigest() throws {
        let network = try ReplicaNetwork.settled(copies: 2)
        for key in 1...50 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key << 56) }
        network.pause(1, for: 5_000)
        network.run(for: 3_500)
        for key in 1...3 as ClosedRange<UInt64> { _ = try network.write(.put(key + 100), key: key << 56) }
        let moved = network.entriesMoved
        #expect(network.run(atMost: 5_000) { network.isSettled })
        #expect(network[1].store.value(3 << 56) == 103)
        #expect(network.entriesMoved - moved <= 10)
    }

    /// A node that is drained gives up its roles as primary, then what it holds (cache rule: surplus replicas).
    @Test func aDrainedNodeHandsOverAndIsEmpty() throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 1_000 }
        _ = try network.write(.put(1))
        network[0].isLeaving = true
        #expect(network.isNeeded(0))
        // Who may go has left as many copies behind as there can be (cache rule: surplus replicas).
        #expect(network.run(atMost: 10_000) { !network.isNeeded(0) })
        #expect(network[1].store.value(1) == 1 && network[2].store.value(1) == 1)
        #expect(network.run(atMost: 10_000) { network[0].store.entryCount == 0 })
        #expect(network[1].store.value(1) == 1 && network[2].store.value(1) == 1)
        #expect(network[1].replica.route(isRead: false) == .execute)
        #expect(network.published.allSatisfy { !$0.record.isPartial || $0.at < 11_500 })
    }

    /// A node that is no longer to leave is what it was, however far the leaving had come
    /// (cache rules: handover, surplus replicas).
    @Test(arguments: stride(from: 1, to: 60, by: 4).map(Interval.milliseconds))
    func aNodeThatIsNoLongerDrainedIsAnOwnerAgain(_ time: Interval) throws {
        let network = try ReplicaNetwork.settled(seed: 29)
        _ = try network.write(.put(1))
        network[0].isLeaving = true
        network.run(for: time)
        network[0].isLeaving = false
        #expect(network.run(atMost: 15_000) { network.isSettled }, "\(network.state)")
    }

    /// No node of a cluster that is stopped as a whole needs another.
    @Test func whereAllLeaveNobodyIsNeeded() throws {
        let network = try ReplicaNetwork.settled()
        _ = try network.write(.put(1))
        for index in 0...2 { network[index].isLeaving = true }
        network.run(for: 5_000)
        #expect((0...2).allSatisfy { !network[$0].replica.isNeeded(network[$0].store) })
        #expect(network[0].store.value(1) == 1 && network[1].store.value(1) == 1)
    }

    /// The primary ends what has expired before it asks a third node what it holds, and leaves tombstones
    /// (cache rule: tombstones). A copy that did not hear of that differed.
    @Test func anExpiryBeforeAComparisonLeavesATombstoneOnAllCopies() throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 1_000 }
        network.pause(2, for: 5_000)
        network.run(for: 3_000)
        #expect(network[0].replica.dropsLeaveTombstones)
        network.put(1, key: 1, expiresIn: 500)
        #expect(network.run(atMost: 5_000) { network[0].store.tombstoneCount == 1 })
        network.run(for: 20)
        #expect(network[1].store.digestRoot == network[0].store.digestRoot)
        #expect(network[1].store.tombstoneCount == 1)
    }

    /// An owner that was away does not bring back what expired without it (cache rule: tombstones).
    @Test func aKeyThatExpiresWhileAnOwnerIsAwayDoesNotReturn() throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 1_000 }
        _ = try network.write(.put(1))
        network.pause(1, for: 8_000)
        network.run(for: 3_000)
        #expect(network[0].replica.dropsLeaveTombstones)
        network.put(2, key: 1, expiresIn: 500)
        network.run(for: 600)
        network.end(1, .expired)
        network.run(for: 3_000)
        #expect(network[0].store.value(1) == nil && network[0].store.tombstoneCount == 1)
        #expect(network[1].store.value(1) == 1)
        #expect(network.run(atMost: 5_000) { network.isSettled })
        #expect(network[0].store.entryCount == 0 && network[1].store.entryCount == 0)
    }

    /// What a node holds that is to keep nothing, and that has expired here in the meantime, is no news from it
    /// (cache rules: surplus replicas, tombstones). Asked for ever, it would never be dismissed.
    @Test func aFormerOwnersCopyOfAnExpiredEntryIsIgnored() throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 1_000 }
        network.kill(1)
        network.run(for: 30)
        network.put(1, key: 1, expiresIn: 60_000)
        network.run(for: 30)
        #expect(network[2].store.value(1) == 1)
        network.cut(0, 2)
        network.start(1)
        network.run(for: 3_000)
        network.end(1, .expired)
        #expect(network[0].store.tombstoneCount == 1)
        network.heal()
        #expect(network.run(atMost: 6_000) { network.isSettled })
        #expect(network[0].store.entryCount == 0)
    }

    /// A tombstone that comes late is older than those that all know of already (cache rule: tombstones).
    @Test(.optimisedOnly) func aTombstoneThatCameLateIsKeptForThoseWhoAreAway() throws {
        // Under terms, the node that is cut off would refuse the delete.
        let network = try ReplicaNetwork.settled(nodes: 4, termRules: .off) {
            $0.compareInterval = 1_000
            $0.settlingTime = 3_000
        }
        _ = try network.write(.put(1))
        for other in 0..<3 { network.cut(other, 3) }
        network.run(for: 4_000)
        _ = try network.write(.delete, at: 3)
        network.run(for: 2_500)
        network.pause(1, for: 25_000)
        network.run(for: 100)
        network.heal()
        network.run(for: 20_000)
        #expect(network[0].store.value(1) == nil && network[0].store.tombstoneCount == 1)
        #expect(network.run(atMost: 20_000) { network.isSettled })
        #expect(network[1].store.value(1) == nil)
    }

    /// An answer to a comparison names tombstones that are forgotten while it is on its way (cache rule: tombstones).
    @Test(.optimisedOnly) func tombstonesThatAreForgottenDuringAComparisonDoNotComeBack() throws {
        let network = try ReplicaNetwork.settled {
            $0.settlingTime = 1_000
            $0.compareInterval = 10
            $0.retryTime = 1
        }
        for key in 1...20 as ClosedRange<UInt64> {
            _ = try network.write(.put(key), key: key)
            _ = try network.write(.delete, key: key)
        }
        // The first tombstone began a round; the others go together in the next one.
        #expect(network.run(atMost: 2_000) { network[0].store.tombstoneCount == 19 })
        network.run(for: 500)
        // A node that is to keep nothing has them too: it has stood in, say.
        for tombstone in network[0].store.held.values { _ = network[2].store.apply(tombstone) }
        var (least, next) = (19, 100 as UInt64)
        network.run(for: 3_000) {
            // There is something to take from it all the time.
            next += 1
            _ = network[2].store.apply(NaiveReplicaStore.put(next, 1, Version(time: 1, node: 9)))
            #expect(network[0].store.tombstoneCount <= least)
            least = min(least, network[0].store.tombstoneCount)
        }
        #expect(least == 0)
    }

    /// Both sides expire up to one time before they compare (cache rule: anti-entropy).
    @Test func expiryCausesNoRepairsBetweenCopies() throws {
        let network = try ReplicaNetwork.settled { $0.compareInterval = 100 }
        for key in 1...20 as ClosedRange<UInt64> { network.put(key, key: key, expiresIn: .milliseconds(100 * key)) }
        network.run(for: 50)
        let moved = network.entriesMoved
        network.run(for: 3_000)
        #expect(network[0].store.held.isEmpty && network[1].store.held.isEmpty)
        #expect(network.entriesMoved == moved)
    }

    /// A new owner is filled while the old one serves, then takes over (cache rules: record conflicts, migration).
    @Test func aNodeThatIsAddedTakesItsPlaceWhileOthersServe() throws {
        let network = try ReplicaNetwork.settled()
        network.kill(0)
        network.run(for: 200)
        for key in 1...40 as ClosedRange<UInt64> { _ = try network.write(.put(key), key: key << 56, at: 1) }
        network.start(0)
        var waited: UInt64 = 0
        network.run(for: 3_000) {
            let isServed = (0..<2).contains { network[$0].replica.route(isRead: false) == .execute }
            waited += isServed ? 0 : 1
        }
        // The stand-in may have offered its copy too early, and repeats that only after `compareInterval`.
        #expect(network.run(atMost: network.settings.compareInterval) { network.isSettled })
        #expect(waited <= 50)
        #expect(network[0].store.entryCount == 40)
    }

    @Test func partitionsTakeTurnsAndServeUntilTheirs() throws {
        let turns = Dictionary(grouping: PartitionID.all, by: PartitionReplica.turnDelay)
        #expect(turns.values.allSatisfy { $0.count <= 32 })

        let network = try ReplicaNetwork.settled()
        network[0].isLeaving = true
        #expect(!network.run(atMost: 40) { network[0].replica.route(isRead: false) != .execute })
        #expect(network.run(atMost: 500) { network[1].replica.route(isRead: false) == .execute })
    }
}
