import Cluster
import Raft
import Reactor
import TestSupport
import Testing

struct RaftRestTests {
    /// Three members that exchange pulses. Each pulse and message gets a number, and one of them can be lost.
    private struct Group {
        var bench = RaftBench.led(by: "n1")
        var frozen: [String] = []
        var withoutPulses: [String] = []
        var lost: Int?
        var dropsMessages = false
        var sent = 0
        var messages = 0

        var leader: RaftCore { bench["n1"].core! }

        static func resting() throws -> Group {
            var group = Group()
            group.run(2_000)
            try #require(group.leader.isResting)
            group.sent = 0
            group.messages = 0
            return group
        }

        mutating func run(_ time: Interval) {
            for _ in 0..<time.milliseconds / 10 {
                bench.now += 10
                for name in ["n1", "n2", "n3"] where !frozen.contains(name) {
                    if bench[name].core!.deadline <= bench.now { bench.with(name) { $0.tick(at: $1) } }
                    if bench.now.milliseconds % RaftPulse.interval.milliseconds < 10, !withoutPulses.contains(name) {
                        pulse(from: name)
                    }
                }
                while let letter = bench.wire.first {
                    messages += 1
                    if arrives(at: letter.to), !dropsMessages { bench.deliver(at: 0) } else { bench.wire.removeFirst() }
                }
            }
        }

        private mutating func pulse(from name: String) {
            let (pulse, members) = bench.with(name) { $0.pulse(at: $1) }
            for member in members where arrives(at: member) {
                bench.with(member.id.text) { $0.receive(pulse, from: RaftBench.member(name), at: $1) }
            }
        }

        private mutating func arrives(at member: RaftMember) -> Bool {
            sent += 1
            return sent != lost && !frozen.contains(member.id.text)
        }
    }

    @Test func aRestingGroupSendsOnlyPulses() throws {
        var group = try Group.resting()
        group.run(10_000)
        #expect(group.messages == 0 && group.sent == 160 && group.bench.leaders == ["n1"])
    }

    @Test(arguments: 1...24) func anyPulseOrWakingMessageMayBeLost(number: Int) throws {
        var group = try Group.resting()
        let term = group.leader.hardState.term
        group.lost = number
        group.run(500)
        _ = group.bench.propose("x", to: "n1")
        group.run(RaftSettings().resendAfter + 500)
        #expect(group.bench.members.allSatisfy { $0.core?.committed == group.leader.log.lastIndex })
        group.run(2_000)
        #expect(group.leader.isResting && group.leader.hardState.term == term)
    }

    @Test func aPulseConfirmsNoReadAndKeepsNoDeafLeader() throws {
        var group = try Group.resting()
        group.dropsMessages = true
        #expect(group.bench.with("n1") { $0.read(at: $1) } != nil)
        group.run(1_200)
        #expect(group.bench["n1"].reads.isEmpty && group.bench.leaders.isEmpty)
    }

    @Test func aFrozenLeaderIsReplacedWithinTheUsualSilence() throws {
        var group = try Group.resting()
        group.frozen = ["n1"]
        group.run(RaftSettings().silenceMax + 10)
        #expect(group.bench.leaders.count == 2)
    }

    @Test func aLeaderWithoutFollowersStepsDownWithinTheUsualSilence() throws {
        var group = try Group.resting()
        group.frozen = ["n2", "n3"]
        group.run(RaftSettings().silenceMax + RaftSettings().heartbeat)
        #expect(group.bench.leaders.isEmpty)
    }

    @Test func aMemberThatKnowsNoPulsesGetsHeartbeats() {
        var group = Group(withoutPulses: ["n3"])
        group.run(5_000)
        #expect(!group.leader.isResting && group.bench["n3"].core?.standing.leader == group.leader.own)
    }
}
