import Cluster
import Reactor
import TestSupport
import Testing

@testable import BreakerEngine

/// Numbers of a peer from which no arithmetic can go on.
struct PeerNumberTests {
    @Test func aVerdictThatNoOtherCanFollowIsRefused() {
        var verdict = BreakerVerdict()
        verdict.epoch = .max
        var writer = BreakerMessage.verdictsHead
        writer.append("stripe", verdict, now: 0)
        let bytes = writer.bytes
        #expect(throws: WireError.invalid) { _ = try BreakerMessage(reading: bytes, now: 0) }
    }

    @Test func aTimeThatNoClockShowsIsRefused() {
        let bytes = BreakerMessage.reportsHead(now: .never).bytes
        #expect(throws: WireError.invalid) { _ = try BreakerMessage(reading: bytes, now: 0) }
    }
}
