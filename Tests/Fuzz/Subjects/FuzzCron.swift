import Reactor

@testable import JobEngine

/// Cron expressions in real time zones. The input is:
///
///     zone 1 | milliseconds since 1970, 6 | the expression
struct FuzzCron: FuzzSubject {
    static let name = "cron"
    static let lengthMax = 80

    /// Summer time of an hour, of half an hour, at midnight and in winter; and a day that was skipped.
    private static let zoneNames = [
        "UTC", "America/New_York", "Australia/Lord_Howe", "America/Havana", "Europe/Dublin", "Pacific/Apia",
    ]
    private let zones: [ZoneRules]

    init() throws {
        let known = ZoneRules.read(Set(Self.zoneNames))
        zones = try Self.zoneNames.map { name in
            guard let zone = known[name] else { throw HostFile.Failure(path: name, reason: "no such zone") }
            return zone
        }
    }

    var seeds: [[UInt8]] {
        let texts = [
            "30 2 * * *", "*/20 0-3,23 * * *", "0 0 29 february ?", "5/30 1 1,31 * MON-sun", "@monthly",
            "@every 90 s",
        ]
        // Just before 30 December 2011, and before New York's changes of 2027.
        let times: [UInt64] = [1_325_200_000_000, 1_805_000_000_000, 1_825_560_000_000]
        return texts.enumerated().flatMap { zone, text in
            times.map { [UInt8(zone)] + [UInt8](littleEndian: $0, size: 6) + Array(text.utf8) }
        }
    }

    func run(_ input: [UInt8]) -> Bool {
        let text = String(decoding: input.dropFirst(7), as: UTF8.self)
        do throws(Cron.Failure) {
            checkTick(
                of: try Cron(text), after: WallTime(milliseconds: input.number(at: 1, size: 6)),
                in: input.choice(at: 0, among: zones))
            return true
        } catch {
            check((1...text.count + 1).contains(error.position), "\(error)")
            return false
        }
    }

    /// There is a next tick, it lies ahead, and asking later on the way there gives the same one.
    private func checkTick(of cron: Cron, after time: WallTime, in zone: ZoneRules) {
        let end = WallTime(milliseconds: UInt64(Timestamp.range.upperBound))
        guard let tick = cron.next(after: time, in: zone) else { return check(time >= end, "no tick after \(time)") }
        check(tick > time, "\(tick) is not after \(time)")
        for later in [time + tick.since(time) / 2, tick - .milliseconds(1)] where later < end {
            check(cron.next(after: later, in: zone) == tick, "\(tick) follows \(time), but not \(later)")
        }
    }
}
