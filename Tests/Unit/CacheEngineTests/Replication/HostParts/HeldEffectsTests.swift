import Cluster
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheEngine

struct HeldEffectsTests {
    @Test func effectsAreHeldUpToTheLimitAndHandedOutOnce() throws {
        var effects = HeldEffects()
        let made = effects.makeToken(forBytes: HeldEffects.bytesMax)
        let token = try #require(made)
        effects.hold({}, bytes: HeldEffects.bytesMax, until: token)
        let beyond = effects.makeToken(forBytes: 1)

        let counts = (0..<2).map { _ in effects.take(for: token)?.count }
        effects.noteRun(ofBytes: HeldEffects.bytesMax)
        let later = effects.makeToken(forBytes: 1)
        #expect(beyond == nil && counts == [1, nil] && later != nil && later != token)
    }
}
