import Reactor

@testable import Web

/// Grants for channels, which anybody may send: their text, and the content inside it.
struct FuzzGrants: FuzzSubject {
    static let name = "grants"

    private static let secrets: [[UInt8]] = [[1, 2, 3]]
    private let grant = ChannelGrant(
        channels: ["a", "user:é"].compactMap { ChannelName(Array($0.utf8)) }, deadline: WallTime(milliseconds: 9),
        position: "1-0", by: nil)

    var seeds: [[UInt8]] { [Array(grant.text(signedBy: nil, secret: Self.secrets[0]).utf8), grant.content] }

    func run(_ input: [UInt8]) -> Bool {
        if let bytes = Base64.decodeFromURL(input) { check(Base64.encodeForURL(bytes.span).utf8.elementsEqual(input)) }
        if ChannelGrant.verify(input, tokens: nil, secrets: Self.secrets) != nil {
            check(input == seeds[0], "a forged grant is accepted")
            return true
        }
        return roundTrip(input, read: { try ChannelGrant(content: $0) }, write: \.content) != nil
    }
}
