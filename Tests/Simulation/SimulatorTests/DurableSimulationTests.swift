import Simulator
import TestSupport
import Testing

struct DurableSimulationTests {
    /// The log has three copies in the first run, and one in the second.
    @Test(.optimisedOnly, arguments: [1, 2] as [UInt64]) func aSeedIsGreenAndTheSameRunTwice(seed: UInt64) {
        let simulation = ClusterSimulation(seed: seed, plane: .durable)
        let outcome = simulation.run()
        #expect(outcome.violation == nil)
        #expect(outcome.operations.done > 1_000)
        #expect(simulation.run().hash == outcome.hash)
    }

    @Test(.optimisedOnly, arguments: [Mutant.replyBeforeLog, .dropWriteMarks, .keepGeneration]) func aBugIsFound(
        mutant: Mutant
    ) {
        #expect(
            (1...40).contains { ClusterSimulation(seed: $0, plane: .durable, mutant: mutant).run().violation != nil })
    }
}
