import Testing

@testable import RedisAPI

struct MasterAnnouncerTests {
    /// The texts that are announced after each list of ports has been seen. Zero: no master can be named.
    private func announcements(after rounds: [[Int]]) -> [[String]] {
        var announcer = MasterAnnouncer()
        return rounds.map { ports in
            for port in ports { _ = announcer.updateMaster(port == 0 ? nil : SentinelMaster(host: "h", port: port)) }
            return announcer.announce(name: "shop").map { "\($0.channel) \($0.text)" }
        }
    }

    @Test func aNewMasterIsAnnouncedOnceAfterTheLastAnnouncedOne() {
        let switched = ["+switch-master shop h 1 h 3", "+sdown master shop h 1"]
        #expect(announcements(after: [[0, 1], [2, 3], [3]]) == [[], switched, []])
    }

    @Test func aMasterThatDidNotStayIsNotAnnounced() {
        #expect(announcements(after: [[1], [2, 1], [2, 0], [2]]).map(\.count) == [0, 0, 0, 2])
    }

    @Test func onlyAChangeStartsTheDelayAgain() {
        var announcer = MasterAnnouncer()
        let master = SentinelMaster(host: "h", port: 1)
        #expect([master, master, nil, master].map { announcer.updateMaster($0) } == [true, false, true, true])
    }
}
