import TestSupport
import Testing
import Web

@testable import RedisAPI

struct ChannelLogTests {
    private struct Row {
        let position: String
        var previous: String
        var kind = "event"
        var channel = "a"
        var data = "1"

        var entry: ChannelEntry? {
            let fields = zip(ChannelScripts.fields, [previous, "0", "", kind, channel, data]).flatMap { [$0, $1] }
            return ChannelEntry(position: position, fields: fields.map { Array($0.utf8) })
        }
    }

    private var stored: [Row] = []
    private var follower = ChannelFollower()
    private var log = ChannelLog()
    private let names = ["a", "b"].map { ChannelName(Array($0.utf8))! }

    /// Reads a page of up to three entries, and returns whether it reached the end.
    private mutating func read() -> Bool {
        let rows = stored.filter { Int($0.position)! > (Int(follower.position) ?? 0) }.prefix(3)
        let page = ChannelPage(
            oldest: stored.first?.position ?? "", newest: stored.last?.position ?? "",
            rows: rows.map { ($0.position, $0.entry) })
        let change = follower.applyPage(page)
        log.apply(change)
        return change.reachesEnd
    }

    private func positions(after position: String) -> [String]? {
        log.number(of: position).map { start in
            sequence(first: start) { log.next(of: names, after: $0) }.dropFirst().map { log[$0].position }
        }
    }

    @Test(arguments: 0..<10 as Range<UInt64>) mutating func theIndexAgreesWithTheStoredLog(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        for time in 1...150 {
            switch Int.random(in: 0..<30, using: &random) {
            case 0: stored = []
            case 1...3: stored = stored.suffix(.random(in: 1...9, using: &random))
            case 4...6: _ = read()
            case 7...9:
                while !read() {}
                for position in (1...time).map(String.init) { check(position) }
            case let draw:
                stored.append(
                    Row(
                        position: "\(time)", previous: stored.last?.position ?? "",
                        kind: draw < 13 ? "revoke" : "event",
                        channel: ["a", "b", "c"][draw % 3]))
            }
        }
    }

    private func check(_ position: String) {
        let isKnown = stored.contains { $0.position == position || $0.previous == position }
        let later = stored.drop { $0.previous != position }.filter { $0.channel != "c" }
        #expect(positions(after: position) == (isKnown ? later.map(\.position) : nil))
        guard let number = log.number(of: position) else { return }
        #expect(log.isRevoked(names, after: number) == later.contains { $0.kind == "revoke" })
    }

    @Test(arguments: ["previous", "kind", "channel", "data"], 1..<6)
    mutating func aBadEntryMakesAllEarlierPositionsUnknown(field: String, index: Int) {
        stored = (1...6).map { Row(position: "\($0)", previous: "\($0 - 1)") }
        switch field {
        case "previous": stored[index].previous = "99"
        case "kind": stored[index].kind = "other"
        case "channel": stored[index].channel = "a\nb"
        default: stored[index].data = "1\n\nevent: gap"
        }
        while !read() {}
        #expect((0...6).filter { log.number(of: "\($0)") != nil } == Array(index + 1...6))
    }

    @Test mutating func aLogThatBeginsAgainWithLowerPositionsIsReadFromItsStart() {
        stored = [Row(position: "9", previous: "")]
        while !read() {}
        stored = [Row(position: "2", previous: ""), Row(position: "3", previous: "2")]
        while !read() {}
        #expect(["9", "2", ""].map(positions) == [nil, ["3"], nil])
    }

    @Test func anEventIsOneLineOfData() throws {
        let entry = try #require(Row(position: "1-0", previous: "", channel: "\"", data: "[1,\r\n2]").entry)
        #expect(
            String(decoding: entry.text, as: UTF8.self) == "id: 1-0\ndata: {\"channel\":\"\\\"\",\"data\":[1,  2]}\n\n")
    }
}
