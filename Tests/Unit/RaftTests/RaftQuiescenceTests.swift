import Cluster
import Raft
import Reactor
import TestSupport
import Testing

struct RaftQuiescenceTests {
    /// Three members that exchange coalesced heartbeats. Each of those and each message gets a number, and one of them
    /// can be lost.
    private struct Group {
        var bench = RaftBench.led(by: "n1")
        var frozen: [String] = []
        var withoutCoalescedHeartbeats: [String] = []
        var lost: Int?
        var dropsMessages = false
        var sent = 0
        var messages = 0

        var leader: RaftCore { bench["n1"].core! }

        static func quiesced() throws -> Group {
            var group = Group()
            group.run(2_000)
            try #require(group.leader.isQuiesced)
            group.sent = 0
            group.messages = 0
            return group
        }

        mutating func run(_ time: Interval) {
            for _ in 0..<time.milliseconds / 10 {
                bench.now += 10
                for name in ["n1", "n2", "n3"] where !frozen.contains(name) {
                    if bench[name].core!.deadline <= bench.now { bench.with(name) { $0.tick(at: $1) } }
                    if bench.now.milliseconds % CoalescedHeartbeat.interval.milliseconds < 10,
                        !withoutCoalescedHeartbeats.contains(name)
                    {
                        coalescedHeartbeat(from: name)
                    }
                }
                while let letter = bench.wire.first {
                    messages += 1
                    if arrives(at: letter.to), !dropsMessages { bench.deliver(at: 0) } else { bench.wire.removeFirst() }
                }
            }
        }

        private mutating func coalescedHeartbeat(from name: String) {
            let (heartbeat, members) = bench.with(name) { $0.coalescedHeartbeat(at: $1) }
            for member in members where arrives(at: member) {
                bench.with(member.id.text) { $0.receive(heartbeat, from: RaftBench.member(name), at: $1) }
            }
        }

        private mutating func arrives(at member: RaftMember) -> Bool {
            sent += 1
            return sent != lost && !frozen.contains(member.id.text)
        }
    }

    @Test func aQuiescedGroupSendsOnlyCoalescedHeartbeats() throws {
        var group = try Group.quiesced()
        group.run(10_000)
        #expect(group.messages == 0 && group.sent == 160 && group.bench.leaders == ["n1"])
    }

    @Test(arguments: 1...24) func anyCoalescedHeartbeatOrWakingMessageMayBeLost(number: Int) throws {
        var group = try Group.quiesced()
        let term = group.leader.hardState.term
        group.lost = number
        group.run(500)
        _ = group.bench.propose("x", to: "n1")
        group.run(RaftSettings().resendAfter + 500)
        #expect(group.bench.members.allSatisfy { $0.core?.committed == group.leader.log.lastIndex })
        group.run(2_000)
        #expect(group.leader.isQuiesced && group.leader.hardState.term == term)
    }

    @Test func aCoalescedHeartbeatConfirmsNoReadAndKeepsNoDeafLeader() throws {
        var group = try Group.quiesced()
        group.dropsMessages = true
        #expect(group.bench.with("n1") { $0.read(at: $1) } != nil)
        group.run(1_200)
        #expect(group.bench["n1"].reads.isEmpty && group.bench.leaders.isEmpty)
    }

    @Test func aFrozenLeaderIsReplacedWithinTheUsualSilence() throws {
        var group = try Group.quiesced()
        group.frozen = ["n1"]
        group.run(RaftSettings().electionTimeoutMax + 10)
        #expect(group.bench.leaders.count == 2)
    }

    @Test func aLeaderWithoutFollowersStepsDownWithinTheUsualSilence() throws {
        var group = try Group.quiesced()
        group.frozen = ["n2", "n3"]
        group.run(RaftSettings().electionTimeoutMax + RaftSettings().heartbeat)
        #expect(group.bench.leaders.isEmpty)
    }

    @Test func aMemberThatKnowsNoCoalescedHeartbeatsGetsHeartbeats() {
        var group = Group(withoutCoalescedHeartbeats: ["n3"])
        group.run(5_000)
        #expect(!group.leader.isQuiesced && group.bench["n3"].core?.softState.leader == group.leader.own)
    }
}
