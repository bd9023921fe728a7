import MetricsEngine
import Reactor
import Synchronization
import TestSupport
import Testing

struct TimelineFileTests {
    private static func minute(_ number: UInt64, _ values: [(String, Double)]) -> Timeline.Minute {
        Timeline.Minute(number: number, values: values.map { .init(line: $0.0, value: $0.1) })
    }

    private static func read(_ file: TimelineFile, from first: UInt64, step: UInt64 = 1) async -> [Timeline.Minute] {
        await withCheckedContinuation { continuation in
            file.read(TimelineFile.Span(first: first, step: step)) { continuation.resume(returning: $0) }
        }
    }

    private static func close(_ file: TimelineFile) async {
        await withCheckedContinuation { continuation in file.close { continuation.resume() } }
    }

    /// Removed with the last reference.
    private final class TemporaryFolder {
        let path: String

        init() throws { path = try HostFile.makeTemporaryFolder(prefix: "tribe-timeline-") }

        deinit { HostFile.removeFolder(path) }
    }

    @Test func theFileKeepsTheLatestAlertsOfTwoWeeks() async throws {
        let folder = try TemporaryFolder()
        let file = try TimelineFile(folder.path + "/timeline.sqlite") { Issue.record("\($0)") }
        func stored() async -> [[UInt8]] {
            await withCheckedContinuation { continuation in file.readAlerts { continuation.resume(returning: $0) } }
        }
        for number in 0...TimelineFile.alertsMax { file.keepAlert(Array("\(number)".utf8), endedAt: 1_000) }
        let full = await stored()
        #expect(full.count == TimelineFile.alertsMax && full.first == Array("1".utf8))
        file.keepAlert(Array("new".utf8), endedAt: WallTime(milliseconds: 1_001 + TimelineFile.minutesMax * 60_000))
        #expect(await stored() == [Array("new".utf8)])
        await Self.close(file)
    }

    @Test func minutesAreThereAfterARestartForTwoWeeks() async throws {
        let folder = try TemporaryFolder()
        let old = try TimelineFile("\(folder.path)/timeline") { Issue.record("\($0)") }
        let last = TimelineFile.minutesMax + 1_000
        for number in [999, 1_000, 1_001, last] {
            old.saveMinute(Self.minute(number, [("requests", 1.25), ("x", 1e9)]))
        }
        await Self.close(old)
        let file = try TimelineFile("\(folder.path)/timeline") { Issue.record("\($0)") }
        let expected = [1_000, 1_001, last].map { Self.minute($0, [("requests", 1.25), ("x", 1e9)]) }
        #expect(await Self.read(file, from: 0) == expected)
        #expect(await Self.read(file, from: 1_001) == Array(expected.dropFirst()))
        await Self.close(file)
    }

    @Test func longerSpansShowAveragesAndTheWorstOfBreakers() async throws {
        let folder = try TemporaryFolder()
        let file = try TimelineFile("\(folder.path)/timeline") { Issue.record("\($0)") }
        for (number, value) in [(10, 0), (11, 2), (14, 1), (15, 5)] as [(UInt64, Double)] {
            file.saveMinute(Self.minute(number, [("breaker:stripe", value), ("requests", value)]))
        }
        #expect(
            await Self.read(file, from: 10, step: 5) == [
                Self.minute(10, [("breaker:stripe", 2), ("requests", 1)]),
                Self.minute(15, [("breaker:stripe", 5), ("requests", 5)]),
            ])
        await Self.close(file)
    }

    @Test func aDamagedFileIsSetAsideAndANewOneBegun() async throws {
        let folder = try TemporaryFolder()
        let path = "\(folder.path)/timeline"
        try HostFile.replace(path, with: Array(repeating: 7, count: 8_192))
        let errors = Mutex(0)
        let file = try TimelineFile(path) { _ in errors.withLock { $0 += 1 } }
        file.saveMinute(Self.minute(1, [("requests", 1)]))
        file.saveMinute(Self.minute(2, [("requests", 2)]))
        #expect(await Self.read(file, from: 0) == [Self.minute(2, [("requests", 2)])])
        #expect(errors.withLock { $0 } == 1)
        #expect(HostFile.status(of: path + ".damaged") != nil)
        await Self.close(file)
    }
}
