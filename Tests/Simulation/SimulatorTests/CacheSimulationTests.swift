import Simulator
import TestSupport
import Testing

/// Nodes that hold copies, with clients, in a world.
struct CacheSimulationTests {
    @Test(.optimisedOnly) func aSeedIsGreenAndTheSameRunTwice() {
        let simulation = ClusterSimulation(seed: 1, plane: .cache, families: [.crash])
        let outcome = simulation.run()
        #expect(outcome.violation == nil)
        #expect(outcome.seconds == 310)
        #expect(simulation.run().hash == outcome.hash)
    }

    /// Without leases, a deposed primary replaced acknowledged elements under these faults.
    @Test(.optimisedOnly) func listsSurviveAPrimaryThatLosesItsVotersUnawares() {
        #expect(ClusterSimulation(seed: 112, plane: .structures).run().violation == nil)
    }

    /// A stand-in got an entry from the log that had expired meanwhile, and was left with a tombstone that nobody else
    /// had.
    @Test(.optimisedOnly) func aLateFollowerIsToldOfTheExpiryOfWhatItIsSent() {
        #expect(ClusterSimulation(seed: 875, plane: .structures).run().violation == nil)
    }

    /// The base of the edit is in an exchange that the follower ignores, since a newer comparison has overtaken it.
    @Test(.optimisedOnly) func aFollowerDoesNotConfirmAnEditWithoutItsBase() {
        #expect(ClusterSimulation(seed: 3_633, nodes: 3, plane: .structures).run().violation == nil)
    }

    @Test(.optimisedOnly, arguments: Mutant.allCases.filter { $0.plane == .structures })
    func aMutantOfStructuresIsKilled(_ mutant: Mutant) {
        let outcomes = (1...40).lazy.map { ClusterSimulation(seed: $0, plane: .structures, mutant: mutant).run() }
        #expect(outcomes.contains { $0.violation != nil })
    }

    /// These seeds have `FaultSchedule.slowCopy`, with three copies and with two by turns.
    @Test(.optimisedOnly, arguments: [Mutant.strikeWithoutWait, .reignWithoutWait])
    func aPrimaryThatDoesNotWaitForReadLeasesIsFound(_ mutant: Mutant) {
        let seeds = stride(from: 6 as UInt64, to: 400, by: 10)
        let outcomes = seeds.lazy.map { ClusterSimulation(seed: $0, plane: .cache, mutant: mutant).run() }
        #expect(outcomes.contains { $0.violation?.invariant == .freshCopies })
    }

    @Test(.optimisedOnly, arguments: [Mutant.skipTerms, .serveWithoutLease])
    func aCacheThatGoesBackIsFound(_ mutant: Mutant) {
        let outcomes = (1...40).lazy.map {
            ClusterSimulation(seed: $0, plane: .cache, families: [.split, .oneWay], mutant: mutant).run()
        }
        #expect(outcomes.contains { $0.violation?.invariant == .noWayBack })
    }

    @Test(.optimisedOnly) func aSnapshotThatIsLoadedAfterACrashIsFound() {
        let outcomes = (1...60).lazy.map {
            ClusterSimulation(seed: $0, plane: .cache, families: [.crash, .stop, .split], mutant: .loadAfterCrash).run()
        }
        #expect(outcomes.contains { $0.violation?.invariant == .noWayBack })
    }

    @Test(.optimisedOnly) func aLeaseThatIsCountedFromItsGrantIsFound() {
        let outcomes = (1...40).lazy.map {
            ClusterSimulation(seed: $0, plane: .cache, families: [.delay], mutant: .leaseFromGrant).run()
        }
        #expect(outcomes.contains { $0.violation?.invariant == .freshCopies })
    }

    @Test(.optimisedOnly) func writesThatNameNoPredecessorAreFoundOutOfOrder() {
        let outcomes = (9...60).lazy.map {
            ClusterSimulation(seed: $0, plane: .cache, families: [.reset, .stop, .pause, .crash], mutant: .omitAfter)
                .run()
        }
        #expect(outcomes.contains { $0.violation?.invariant == .orderedWrites })
    }
}
