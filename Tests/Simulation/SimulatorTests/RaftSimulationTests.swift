import Simulator
import TestSupport
import Testing

/// Groups that keep copies of a log, with clients, in a world.
struct RaftSimulationTests {
    @Test(.optimisedOnly, arguments: [2] as [UInt64]) func aSeedIsGreenAndTheSameRunTwice(seed: UInt64) {
        let simulation = ClusterSimulation(seed: seed, plane: .jobs)
        let outcome = simulation.run()
        #expect(outcome.violation == nil)
        #expect(outcome.operations.done > 1_000)
        #expect(simulation.run().hash == outcome.hash)
    }

    @Test(.optimisedOnly) func aSnapshotThatArrivesWhileANewNodeWritesItsIdentityIsSentAgain() {
        #expect(ClusterSimulation(seed: 1_543, plane: .jobs).run().violation == nil)
    }

    @Test(.optimisedOnly) func termsAreNotRepeatedByARestoreAfterAClockWasAhead() {
        #expect(ClusterSimulation(seed: 41, plane: .jobs).run().violation == nil)
    }

    @Test(
        .optimisedOnly,
        arguments: [
            (Mutant.acknowledgeUnheld, Invariant.oneHistory), (.foundAgain, .oneGenesis), (.leadByOwnClock, .notEarly),
            (.ignoreReplacedLinks, .busyWorkers), (.forgetGrants, .busyWorkers), (.resendWholeWindow, .fewResends),
            (.followSoleVoters, .soundDisks), (.ignoreHistories, .soundDisks),
        ])
    func mishapsFindTheirBugs(mutant: Mutant, invariant: Invariant) {
        let outcomes = (1...20).lazy.map { ClusterSimulation(seed: $0, plane: .jobs, mutant: mutant).run() }
        #expect(outcomes.contains { $0.violation?.invariant == invariant })
    }

    @Test(.optimisedOnly) func aDiskThatGoesBackOverwritesNoSoundCopy() {
        for seed in 1...100 as ClosedRange<UInt64> { #expect(OldDiskRun(seed: seed).run().violation == nil, "\(seed)") }
    }

    @Test(.optimisedOnly) func entriesThatWereCutTooEarlyAreMissed() {
        let outcomes = (1...10).lazy.map { ClusterSimulation(seed: $0, plane: .jobs, mutant: .cutLogEarly).run() }
        #expect(outcomes.contains { $0.violation?.invariant == .keptCommands })
    }
}
