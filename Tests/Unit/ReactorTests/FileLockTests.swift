import Foundation
import Reactor
import TestSupport
import Testing

@Suite struct FileLockTests {
    private let path = FileManager.default.temporaryDirectory.appending(path: "tribe-lock-\(UUID())").path

    @Test func aFileIsHeldOnceUntilItIsLetGo() throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        var held = try FileLock(path: path)
        #expect(held != nil)
        #expect(try FileLock(path: path) == nil)
        held = nil
        #expect(try FileLock(path: path) != nil)
    }

    /// A descriptor that is closed twice may be another thread's by the second time.
    @Test func aFailedLockClosesNoUnrelatedDescriptor() async throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let held = try FileLock(path: path)
        let path = path
        let isOver = Monitor(false)
        async let failures = Task.detached {
            var failures = 0
            while !isOver.now {
                let descriptor = dup(STDERR_FILENO)
                if close(descriptor) != 0 { failures += 1 }
            }
            return failures
        }.value
        for _ in 0..<50_000 { #expect(try FileLock(path: path) == nil) }
        isOver.withLock { $0 = true }
        #expect(await failures == 0)
        withExtendedLifetime(held) {}
    }
}
