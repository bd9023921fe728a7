import Reactor

@testable import JobEngine

/// TZif files, behind 5 bytes with the seconds since 1970 at which the zone is asked.
struct FuzzZones: FuzzSubject {
    static let name = "tzif"
    static let lengthMax = 256

    /// `Cron` looks two days back for changes of the clocks, and relies on offsets of about a day (RFC 8536 §3.2).
    private static let offsets = -89_999...93_599
    private let cron: Cron

    init() throws { cron = try Cron("30 2 * * *") }

    var seeds: [[UInt8]] {
        let footers = [
            "", "UTC0", "CET-1CEST,M3.5.0,M10.5.0/3", "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", "EST5EDT,0/0,J365/25",
            "<-02>2<-01>,M3.5.0/-1,M10.5.0/0:30:15",
        ]
        func bigEndian(_ number: UInt64, size: Int = 4) -> [UInt8] {
            [UInt8](littleEndian: number, size: size).reversed()
        }
        func header(times: UInt64, types: UInt64) -> [UInt8] {
            let counts = [0, 0, 0, times, types, 0].flatMap { bigEndian($0) }
            return Array("TZif2".utf8) + [UInt8](repeating: 0, count: 15) + counts
        }
        let start: [[UInt8]] = [
            header(times: 0, types: 0), header(times: 2, types: 2), bigEndian(1_800_000_000, size: 8),
            bigEndian(1_800_100_000, size: 8), [1, 0], bigEndian(3_600), [0, 0], bigEndian(7_200), [1, 0],
        ]
        return footers.flatMap { footer in
            [1_799_999_000, 1_900_000_000].map {
                [UInt8](littleEndian: $0, size: 5) + Array(start.joined()) + Array("\n\(footer)\n".utf8)
            }
        }
    }

    func run(_ input: [UInt8]) -> Bool {
        guard let zone = ZoneRules(tzif: Array(input.dropFirst(5))) else { return false }
        let time = Int(input.number(at: 0, size: 5)) % Int(Timestamp.range.upperBound / 1_000)
        let offset = zone.offset(at: time)
        check(Self.offsets.contains(offset), "an offset of \(offset) s")
        if let change = zone.transition(after: time) {
            check(change > time, "the change after \(time) is at \(change)")
            check(zone.offset(at: change - 1) == offset, "the offset changes between \(time) and \(change)")
        }
        let now = WallTime(milliseconds: UInt64(time) * 1_000)
        let tick = cron.next(after: now, in: zone) ?? .zero
        check(tick > now && tick <= now + .days(5), "a daily schedule goes from \(now) to \(tick)")
        return true
    }
}
