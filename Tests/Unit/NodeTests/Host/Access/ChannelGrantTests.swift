import Reactor
import TestSupport
import Testing
import Web

struct ChannelGrantTests {
    private let old: [UInt8] = [1]
    private let new: [UInt8] = [2]

    private func table(_ text: UInt8 = 7, roles: [RoleName] = [.read], keys: [String]? = nil) -> TokenTable {
        let bytes = [text]
        return TokenTable([TokenEntry(name: "shop", digest: SHA256Digest(of: bytes.span), roles: roles, keys: keys)])
    }

    private func text(by tokens: TokenTable?, _ secrets: [[UInt8]]) -> [UInt8] {
        let token = tokens?.tokens[0]
        let grant = ChannelGrant(
            channels: [ChannelName(Array("user:7".utf8))!], deadline: 9, position: "1-0", by: token)
        return Array(grant.text(signedBy: token, secret: secrets.first ?? []).utf8)
    }

    private func holds(_ text: [UInt8], _ tokens: TokenTable?, _ secrets: [[UInt8]]) -> Bool {
        ChannelGrant.verify(text, tokens: tokens, secrets: secrets) != nil
    }

    @Test func theFirstSecretSignsAndAllVerify() {
        let grant = text(by: table(), [old, new])
        #expect([[old], [new, old], [new], []].map { holds(grant, table(), $0) } == [true, true, false, false])
        #expect(!holds(text(by: table(), []), table(), [old]))
    }

    @Test func aGrantNeedsItsTokenWithItsPresentRights() {
        let grant = text(by: table(), [old])
        #expect(holds(grant, table(keys: ["user:*"]), [old]))
        for tokens in [table(8), table(roles: [.write]), table(keys: ["staff"]), TokenTable([]), nil] {
            #expect(!holds(grant, tokens, [old]))
        }
    }

    @Test func twoTokensOfOneNameEachVerifyTheirOwnGrants() {
        let texts: [[UInt8]] = [[7], [8]]
        let both = TokenTable(
            texts.map { TokenEntry(name: "shop", digest: SHA256Digest(of: $0.span), roles: [.read], keys: nil) })
        #expect([7, 8, 9].map { holds(text(by: table($0), [old]), both, [old]) } == [true, true, false])
    }

    @Test func aGrantWithoutATokenHoldsOnlyWithoutATokensFile() {
        #expect([nil, table()].map { holds(text(by: nil, [old]), $0, [old]) } == [true, false])
        #expect(!holds(text(by: nil, []), nil, []))
    }

    @Test func noCharacterCanBeChangedOrCut() {
        let grant = text(by: nil, [old])
        for index in grant.indices {
            var changed = grant
            changed[index] ^= 1
            #expect(!holds(changed, nil, [old]) && !holds(Array(grant[..<index]), nil, [old]))
        }
    }
}
