import Cluster
import Reactor
import Testing
import Web

@testable import Node

struct RevokedTokenUsesTests {
    /// Times are in seconds.
    @Test(
        arguments: [
            ([0, 15, 30], 30, true), ([0, 1, 2, 14, 15, 29], 29, false), ([0, 300, 599], 599, true),
            ([0, 300, 600], 600, false), ([0, 15, 30, 31], 630, true), ([0, 15, 30, 31], 631, false),
            ([0, 15, 30, 620, 1_210], 1_809, true), ([0, 15, 30, 630], 630, false),
        ] as [([UInt64], UInt64, Bool)])
    func threeUsesApartNameATokenUntilTenMinutesAfterTheLast(times: [UInt64], now: UInt64, isNamed: Bool) {
        var uses = RevokedTokenUses()
        for time in times { uses.note("shop", now: MonotonicTime(milliseconds: time * 1_000)) }
        uses.note("other", now: MonotonicTime(milliseconds: now * 1_000))
        #expect(uses.persistent(now: MonotonicTime(milliseconds: now * 1_000)) == (isNamed ? ["shop"] : []))
    }

    @Test func aRevocationKeepsTheNameAndOneWithoutShowsTheDigest() throws {
        let entries = [TestTokens.entry("true", [.read]), TestTokens.entry("root", [.read, .admin])]
        let change = try TokenBook(file: entries, []).revoking("true")
        let digest = entries[0].digest.hex
        for (value, name) in [(change.value, "true"), (Array("true".utf8), String(digest.prefix(8)))] {
            let version = RegistryVersion(time: 1 << 16, node: try #require(NodeID("n1")))
            let book = TokenBook(
                file: entries, [.init(key: change.keys[0], value: value, version: version, author: "")])
            #expect(book.revoked == [digest: name] && book.valid.map(\.name) == ["root"])
        }
    }
}
