import Reactor
import TestSupport
import Testing

@testable import JobEngine

/// Milliseconds since 1970.
func time(_ text: String) -> WallTime {
    WallTime(milliseconds: UInt64(try! Timestamp(rfc3339: text.utf8.span).milliseconds))
}

func zone(_ name: String) throws -> ZoneRules { try #require(ZoneRules.read([name])[name]) }

struct CronTests {
    private func expect(_ cron: String, in name: String, after start: String, _ ticks: [String]) throws {
        #expect(try Cron(cron).ticks(ticks.count, after: time(start), in: try zone(name)) == ticks.map(time), "\(cron)")
    }

    @Test(arguments: [
        ("*/20 9-10 * * *", ["2027-01-01T09:00:00Z", "2027-01-01T09:20:00Z", "2027-01-01T09:40:00Z"]),
        ("0 0 * * MON-tue", ["2027-01-04T00:00:00Z", "2027-01-05T00:00:00Z", "2027-01-11T00:00:00Z"]),
        ("0 0 * * sat-sun", ["2027-01-02T00:00:00Z", "2027-01-03T00:00:00Z", "2027-01-09T00:00:00Z"]),
        ("0 0 5 * 7", ["2027-01-03T00:00:00Z", "2027-01-05T00:00:00Z", "2027-01-10T00:00:00Z"]),
        ("0 0 29 february ?", ["2028-02-29T00:00:00Z", "2032-02-29T00:00:00Z"]),
        ("  5/30\t0 1,31 * * ", ["2027-01-01T00:05:00Z", "2027-01-01T00:35:00Z", "2027-01-31T00:05:00Z"]),
        ("@Monthly", ["2027-02-01T00:00:00Z", "2027-03-01T00:00:00Z"]),
        ("@every 90s", ["2027-01-01T00:01:30Z", "2027-01-01T00:03:00Z"]),
    ])
    func ticksFollowTheExpression(_ cron: String, _ ticks: [String]) throws {
        try expect(cron, in: "UTC", after: "2027-01-01T00:00:00Z", ticks)
    }

    @Test(arguments: [
        ("", 1, "5 fields"), ("* * * *", 8, "got 4"), ("0 0 3 * * *", 11, "seconds"), ("60 * * * *", 1, "minute"),
        ("0 1,24 * * *", 5, "hour is 0 to 23"), ("0 0 * jam *", 7, "like jan"), ("*/0 * * * *", 3, "step"),
        ("0 22-2 * * *", 3, "wrap"), ("0 0 30 2 *", 5, "no"), ("1,,2 * * * *", 3, "minute"), ("@often", 1, "@daily"),
        ("@every 10ms", 8, "at least 1s"), ("@daily 5", 8, "follow"), ("0 0 L * *", 5, "1 to 31"),
    ])
    func anErrorNamesItsPosition(_ cron: String, _ position: Int, _ words: String) {
        let failure = #expect(throws: Cron.Failure.self) { try Cron(cron) }
        #expect(failure?.position == position && failure?.message.contains(words) == true)
    }

    @Test func aSkippedTimeFiresAtTheJump() throws {
        try expect(
            "30 2 * * *", in: "Europe/Brussels", after: "2027-03-27T00:00:00Z",
            ["2027-03-27T02:30:00+01:00", "2027-03-28T03:00:00+02:00", "2027-03-29T02:30:00+02:00"])
        try expect(
            "0,30 2,3 * * *", in: "America/New_York", after: "2027-03-14T00:00:00Z",
            ["2027-03-14T03:00:00-04:00", "2027-03-14T03:30:00-04:00", "2027-03-15T02:00:00-04:00"])
        try expect(
            "15 2 * * *", in: "Australia/Lord_Howe", after: "2027-10-02T00:00:00Z",
            ["2027-10-03T02:30:00+11:00", "2027-10-04T02:15:00+11:00"])
    }

    @Test func aRepeatedTimeFiresOnce() throws {
        try expect(
            "30 2 * * *", in: "Europe/Brussels", after: "2027-10-30T12:00:00Z",
            ["2027-10-31T02:30:00+02:00", "2027-11-01T02:30:00+01:00"])
        try expect(
            "30 1 * * *", in: "America/New_York", after: "2027-11-07T00:00:00Z",
            ["2027-11-07T01:30:00-04:00", "2027-11-08T01:30:00-05:00"])
        try expect(
            "45 1 * * *", in: "Australia/Lord_Howe", after: "2027-04-03T00:00:00Z",
            ["2027-04-04T01:45:00+11:00", "2027-04-05T01:45:00+10:30"])
    }

    @Test(arguments: ["Europe/Brussels", "America/New_York", "Australia/Lord_Howe"])
    func withAllHoursTicksFollowRealTimeAllYear(_ name: String) throws {
        let start = time("2027-01-01T00:00:00Z")
        let ticks = try Cron("*/30 * * * *").ticks(365 * 48, after: start, in: try zone(name))
        #expect(ticks == (1...365 * 48).map { start + .milliseconds(UInt64($0) * 1_800_000) })
    }

    /// Files list transitions up to 2037 at most, and the rule on their last line takes over.
    @Test func yearsBeyondTheTransitionsFollowTheYearlyRule() throws {
        try expect(
            "30 2 * * *", in: "Europe/Brussels", after: "2100-03-27T12:00:00Z",
            ["2100-03-28T03:00:00+02:00", "2100-03-29T02:30:00+02:00"])
        try expect(
            "0 12 1 1,7 *", in: "Australia/Lord_Howe", after: "2099-12-01T00:00:00Z",
            ["2100-01-01T12:00:00+11:00", "2100-07-01T12:00:00+10:30"])
        try expect(
            "0 12 1 1,7 *", in: "Europe/Dublin", after: "2099-12-01T00:00:00Z",
            ["2100-01-01T12:00:00Z", "2100-07-01T12:00:00+01:00"])
    }

    @Test(arguments: [
        "../../etc/passwd", "/etc/localtime", "localtime", "Europe", "europe/brussels", "", "leapseconds",
    ])
    func onlyZonesAreRead(_ name: String) { #expect(ZoneRules.read([name]).isEmpty) }

    @Test func anOlderNameNeedsNoFileOfItsOwn() throws {
        let folder = try HostFile.makeTemporaryFolder(prefix: "tribe-zones-")
        defer { HostFile.removeFolder(folder) }
        let rules = try HostFile.contents(of: ZoneRules.folder + "/Asia/Kolkata", bytesMax: 1 << 20)
        try HostFile.replace(folder + "/Kolkata", with: rules)
        let links = "L Gone Old/Asia/Calcutta\nL Kolkata Asia/Calcutta\nZ Kolkata IST\n"
        try HostFile.replace(folder + "/tzdata.zi", with: Array(links.utf8))

        let zones = ZoneRules.read(["Asia/Calcutta", "Old/Asia/Calcutta", "Calcutta", "IST"], in: folder)
        #expect(Array(zones.keys) == ["Asia/Calcutta"])
        #expect(zones["Asia/Calcutta"]?.offset(at: 1_700_000_000) == 19_800)
    }

    @Test(.optimisedOnly) func damagedZoneFilesAreRefusedOrUsable() throws {
        let sound = try HostFile.contents(of: ZoneRules.folder + "/Australia/Lord_Howe", bytesMax: 1 << 20)
        let (cron, start) = (try Cron("30 2 * * *"), time("2040-01-01T00:00:00Z"))
        var random = SeededRandom(seed: 8536)
        for length in stride(from: 0, to: sound.count, by: 7) {
            #expect(ZoneRules(tzif: Array(sound[..<length])) == nil)
        }
        for _ in 0..<3_000 {
            var bytes = sound
            let index = Int.random(
                in: (Bool.random(using: &random) ? 0 : sound.count - 40)..<sound.count, using: &random)
            bytes[index] = .random(in: 0...255, using: &random)
            if let rules = ZoneRules(tzif: bytes) { #expect(try #require(cron.next(after: start, in: rules)) > start) }
        }
    }
}
