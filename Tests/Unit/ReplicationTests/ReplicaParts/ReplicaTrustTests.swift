import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct ReplicaTrustTests {
    @Test func aReplicaThatMistrustsItsStateIsNeverInformed() {
        var trust = ReplicaTrust()
        trust.noteView(hearsMajority: true, informedBy: 5)
        trust.notePrimaryEpochChange(informedBy: 5)
        #expect(trust.isMistrusted && trust.informedAt == .never)

        trust.noteRecovery()
        trust.noteView(hearsMajority: true, informedBy: 7)
        trust.noteStall()
        #expect(trust.isMistrusted && trust.informedAt == .never)
    }

    @Test func theWaitBeginsAgainOnlyWhenTheMajorityWasLost() {
        var trust = ReplicaTrust()
        trust.noteRecovery()
        trust.noteView(hearsMajority: true, informedBy: 7)
        trust.noteView(hearsMajority: true, informedBy: 9)
        #expect(trust.informedAt == 7)

        trust.noteView(hearsMajority: false, informedBy: 10)
        trust.noteView(hearsMajority: true, informedBy: 11)
        #expect(trust.informedAt == 11)
    }
}
