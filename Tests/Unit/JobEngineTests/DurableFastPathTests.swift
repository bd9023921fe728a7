import Cluster
import Raft
import TestSupport
import Testing

@testable import JobEngine

struct DurableFastPathTests {
    @Test(arguments: 1...5 as ClosedRange<UInt64>) func everyPredictionIsTheAnswerOfTheTables(seed: UInt64) throws {
        var (random, predictions) = (SeededRandom(seed: seed), 0)
        let jobs = try UpgradedMachine()
        let claim = JobCommand.durable(DurableLogCall(database: 8, .claim))
        try jobs.apply(claim)
        for round in 0..<500 {
            let status = JobDatabaseStatus(isUsed: true, databases: jobs.machine.durableTables.rows)
            let state = status.databases[8]!.state
            var append = DurableAppend(epoch: state.epoch, number: state.last + 1)
            (append.tail, append.size) = ([1], DurableSize(keys: round, bytes: 2 * round))
            switch Int.random(in: 0..<16, using: &random) {
            case 0: append.epoch -= 1
            case 1: append.number -= 1
            case 2: append.number += 1
            case 3: append.base = [2]
            case 4: append.seals = append.number
            case 5: append.tail = []
            default: break
            }
            let call = DurableLogCall(database: 8, .append(append))
            let answer = try jobs.apply(.durable(call))
            if round % 50 == 0 { try jobs.apply(claim) }
            guard let predicted = DurableFastPath().predict(call, status) else { continue }
            #expect(answer == .durable(DurableLogAnswer(predicted)))
            predictions += 1
        }
        #expect(predictions > 200)
    }

    /// Durable rule: checks.
    @Test func aCheckWaitsForClaimsAndEarlierTermsButNotForAppends() {
        var (path, status) = (DurableFastPath(), JobDatabaseStatus(isUsed: true, databases: [8: DurableTables.Row()]))
        path.addSlow(
            DurableLogCall(database: 8, .append(DurableAppend(epoch: 0, number: 1))), at: LogIndex(rawValue: 1))
        #expect(path.state(of: 8, status) == nil && path.answeredState(of: 8, status) != nil)

        path.addSlow(DurableLogCall(database: 8, .claim), at: LogIndex(rawValue: 2))
        #expect(path.answeredState(of: 8, status) == nil)
        status.applied = LogIndex(rawValue: 2)
        #expect(path.answeredState(of: 8, status) != nil)

        _ = path.reset(through: LogIndex(rawValue: 3))
        #expect(path.answeredState(of: 8, status) == nil)
    }
}
