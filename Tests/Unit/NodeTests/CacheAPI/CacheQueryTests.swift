import CacheEngine
import Reactor
import TestSupport
import Testing

@testable import CacheAPI
@testable import Web

@Suite struct CacheQueryTests {
    private func read(_ text: String, _ allowed: [CacheQuery.Name] = CacheQuery.Name.allCases) -> CacheQuery {
        CacheQuery(text.utf8.span, allowed: allowed)
    }

    @Test func everyParameterIsRead() {
        let query = read("ttl=60s&st%61le=5%6D&tags=a,b%2Cc&acks=1&refresh=5s&wait=2s&consistency=local")
        #expect(query.errors.isEmpty)
        #expect(query.ttl == 60_000)
        #expect(query.stale == 300_000)
        #expect(query.tags == ["a", "b,c"].map { Array($0.utf8) })
        #expect(query.acks == 1)
        #expect(query.refresh == 5_000)
        #expect(query.wait == 2_000)
        #expect(query.isLocal)
    }

    @Test func omittedParametersGetTheirDefaults() {
        let query = read("")
        #expect(query.errors.isEmpty)
        #expect(query.ttl == nil && query.stale == nil && query.acks == nil && query.refresh == nil)
        #expect(query.wait == 0 && !query.isLocal && query.tags.isEmpty)
    }

    @Test(arguments: [
        ("ttl=", "ttl"), ("ttl=0s", "ttl"), ("ttl=5,5", "ttl"), ("ttl=-1s", "ttl"), ("ttl=36501d", "ttl"),
        ("stale=5s", "stale"), ("refresh=1s&wait=61s", "wait"), ("wait=1s", "wait"), ("wait=0s", "wait"),
        ("refresh=0s", "refresh"), ("refresh=11m", "refresh"),
        ("acks=5", "acks"), ("acks=x", "acks"), ("acks=", "acks"), ("tags=", "tags"), ("tags=a,,b", "tags"),
        ("consistency=strong", "consistency"), ("ttl=1s&ttl=1s", "ttl"), ("tll=1s", "tll"),
        ("a%zz=1", "a%zz"), ("ttl=%", "ttl"), ("tags=a,%", "tags"),
    ])
    func anInvalidValueIsReportedUnderItsParameter(text: String, parameter: String) {
        let errors = read(text).errors
        #expect(errors.map(\.place) == [.parameter(parameter)], "\(text): \(errors)")
    }

    @Test func allErrorsAreToldAtOnce() {
        #expect(read("ttl=x&acks=9&refresh=0&nothing=1").errors.count == 4)
    }

    @Test func aRouteTakesItsOwnParametersOnly() {
        #expect(read("ttl=1s", [.wait]).errors.map(\.place) == [.parameter("ttl")])
    }

    @Test func thirtyTwoTagsAreTheMost() {
        let tags = (1...33).map { "t\($0)" }
        #expect(read("tags=" + tags.prefix(32).joined(separator: ",")).errors.isEmpty)
        #expect(read("tags=" + tags.joined(separator: ",")).errors.count == 1)
    }
}

@Suite struct KeyspacePositionTests {
    /// The secret is derived from the cluster's name, so a client that knows it can forge any position.
    @Test func aPartitionThatDoesNotExistIsNoPosition() {
        var random = SeededRandom(seed: 5)
        let secret = HashSecret(using: &random)
        func text(partition: Int) -> [UInt8] {
            func hex(_ number: UInt64) -> String {
                let digits = String(number, radix: 16)
                return String(repeating: "0", count: 16 - digits.count) + digits
            }
            let place = hex(UInt64(partition) << 32)
            return Array((place + hex(secret.hash(place.utf8.span))).utf8)
        }
        #expect(KeyspacePosition(cursor: text(partition: 1_023), secret: secret) != nil)
        #expect(KeyspacePosition(cursor: text(partition: 1_024), secret: secret) == nil)
        #expect(KeyspacePosition(cursor: text(partition: 65_535), secret: secret) == nil)
    }

    @Test func aCursorComesBackAsWhatItWasAndNoOtherTextIsOne() throws {
        var random = SystemRandom()
        let secret = HashSecret(using: &random)
        let position = KeyspacePosition(loop: 3, cursor: ScanCursor(partition: 1_023, hash: .max))
        let text = Array(position.text(secret: secret).utf8)
        #expect(KeyspacePosition(cursor: text, secret: secret) == position)
        for index in text.indices {
            for digit in Array("0123456789abcdef".utf8) where digit != text[index] {
                var forged = text
                forged[index] = digit
                #expect(KeyspacePosition(cursor: forged, secret: secret) == nil)
            }
        }
        #expect(KeyspacePosition(cursor: Array(text.dropLast()), secret: secret) == nil)
        #expect(KeyspacePosition(cursor: text, secret: HashSecret(using: &random)) == nil)
    }
}
