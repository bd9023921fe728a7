import Settings
import Synchronization
import TestSupport
import Testing

/// A log that nobody reads.
@Suite struct LogWriterTests {
    private final class Reader: Sendable {
        let isThere = Atomic<Bool>(false)
        let lines = Mutex<[String]>([])

        /// As a write to a terminal that was stopped: it waits until somebody reads.
        func writeLine(_ line: String) {
            #expect(Deadline.waitUntil { isThere.load(ordering: .acquiring) })
            lines.withLock { $0.append(line) }
        }
    }

    @Test func nobodyWaitsForAReaderAndWhatIsDroppedIsCounted() throws {
        let reader = Reader()
        let writer = try LogWriter(output: reader.writeLine) { "\($0) lines are missing\n" }
        let line = String(repeating: "x", count: 1_023) + "\n"
        let room = LogWriter.bytesMax / 1_024
        for _ in 0..<room + 10 { writer.write(line) }
        #expect(!writer.isIdle && LogWriter.droppedTotal >= 10)
        reader.isThere.store(true, ordering: .releasing)
        #expect(Deadline.waitUntil { writer.isIdle })
        let lines = reader.lines.withLock { $0 }
        #expect(lines.count { $0 == line } == room)
        #expect(lines.filter { $0 != line } == ["10 lines are missing\n"])
    }
}
