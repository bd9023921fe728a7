import Testing

@testable import Settings

@Suite struct PeerSecretsTests {
    private static let first = String(repeating: "a", count: 32)
    private static let second = String(repeating: "b", count: 64)

    @Test(arguments: ["\(first)\n\(second)\n", "\(first)\r\n\r\n\(second)", "\n\(first)\n\n\(second)\n\n"])
    func linesAreSecretsTheNewestFirst(text: String) throws {
        let secrets = try PeerSecrets(Array(text.utf8), path: "secret").secrets
        #expect(secrets == [Array(Self.first.utf8), Array(Self.second.utf8)])
    }

    @Test(arguments: [" \(first)\t \r\n\(second)  ", "\(first) \n \n\t\(second)\r"])
    func blanksAroundASecretAreNoPartOfIt(text: String) throws {
        let secrets = try PeerSecrets(Array(text.utf8), path: "secret").secrets
        #expect(secrets == [Array(Self.first.utf8), Array(Self.second.utf8)])
    }

    @Test func aShortOrLongSecretIsNamedByItsLine() {
        for bad in [String(repeating: "a", count: 31), String(repeating: "a", count: 257)] {
            #expect(throws: PeerSecrets.Failure.badLength(path: "secret", line: 2)) {
                try PeerSecrets(Array("\(Self.first)\n\(bad)\n".utf8), path: "secret")
            }
        }
    }

    @Test(arguments: ["", "\n\n"]) func aFileWithoutASecretIsRefused(text: String) {
        #expect(throws: PeerSecrets.Failure.none(path: "secret")) { try PeerSecrets(Array(text.utf8), path: "secret") }
    }

    @Test func moreThanCanRotateAreRefused() {
        let text = String(repeating: "\(Self.first)\n", count: PeerSecrets.secretsMax + 1)
        #expect(throws: PeerSecrets.Failure.tooMany(path: "secret")) {
            try PeerSecrets(Array(text.utf8), path: "secret")
        }
    }

    @Test func noErrorShowsASecret() {
        let errors: [PeerSecrets.Failure] = [
            .none(path: "p"), .tooMany(path: "p"), .badLength(path: "p", line: 1),
            .file("'p' has mode 0644"),
        ]
        for failure in errors { #expect("\(failure)".contains("'p'")) }
    }
}
