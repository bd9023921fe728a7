import CacheEngine
import Foundation
import Reactor
import Testing

@testable import BreakersAPI
@testable import CacheAPI
@testable import JobsAPI

/// A client may carry a cursor from a node of one release to a node of another.
struct CursorTextTests {
    private let secret = HashSecret(seed: 1)
    private let name = "\té"

    private func digits(_ number: UInt64) -> String { String(format: "%016llx", number) }

    @Test func aQueuesCursorIsACheckAndThenTheName() {
        let cursor = digits(secret.hash(name.utf8.span) >> 1) + "09c3a9"
        #expect(QueueListing.cursor(of: name, secret) == cursor)
        #expect(
            [cursor, cursor.uppercased(), "09"].map { QueueListing.name(in: Array($0.utf8), secret) } == [
                name, nil, nil,
            ])
    }

    @Test func aBreakersCursorIsTheNameAndThenACheck() {
        let cursor = "09c3a9" + digits(secret.hash(name.utf8.span).byteSwapped)
        #expect(BreakerList.cursor(after: name, secret) == cursor)
        #expect(
            [cursor, cursor.uppercased(), "09"].map { BreakerList.name(ofCursor: $0, secret) } == [name, nil, nil])
    }

    @Test func aKeysCursorIsAPlaceAndThenACheck() {
        let place = "0001000200000003"
        let cursor = place + digits(secret.hash(place.utf8.span))
        #expect(KeyspacePosition(cursor: Array(cursor.utf8), secret: secret)?.text(secret: secret) == cursor)
    }

    @Test(arguments: [0, 0xAB, UInt64.max]) func aPaddedNumberHasSixteenDigits(number: UInt64) {
        #expect(Hex.padded(number) == digits(number))
    }
}
