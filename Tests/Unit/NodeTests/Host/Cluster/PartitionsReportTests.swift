import Host
import Reactor
import Testing

@testable import Client

@Suite struct PartitionsReportTests {
    private func report(_ partitions: String...) throws -> PartitionsReport {
        try PartitionsReport(answer: Array(#"{"partitions":[\#(partitions.joined(separator: ","))]}"#.utf8))
    }

    private let atHome = """
        {"id":0,"primary":"n1","copies":["n1","n2"],"complete":["n1","n2"],"reign":1,"moving":false}
        """
    private let moving = """
        {"id":1,"primary":"n2","copies":["n2","n3"],"complete":["n2"],"reign":3,"moving":true}
        """

    @Test func partitionsAreCountedByNode() throws {
        let lines = try report(atHome, moving).summary.split(separator: "\n").map { line in
            line.split(separator: " ", omittingEmptySubsequences: true).map(String.init)
        }
        #expect(lines[1] == ["n1", "1", "0", "0"])
        #expect(lines[2] == ["n2", "1", "1", "0"])
        #expect(lines[3] == ["n3", "0", "0", "1"])
        #expect(lines[4].first == "1")
    }

    @Test func thoseThatMoveCanBeSeenAlone() throws {
        #expect(try report(atHome, moving).lines.split(separator: "\n").count == 3)
        let lines = try report(atHome, moving).movingLines.split(separator: "\n")
        #expect(lines.count == 2 && lines[1].hasPrefix("1 ") && lines[1].contains("n3"))
        #expect(try report(atHome).movingLines == "every partition is where it belongs\n")
    }

    @Test func aMissingMemberIsNamed() {
        let failure = #expect(throws: CommandFailure.self) { try report(atHome.replacing("reign", with: "term")) }
        #expect(failure?.message.contains("reign") == true)
    }

    @Test func aNodeByItselfHasEverything() throws {
        var json = JSONWriter()
        ClusterDocument(try makeView()).writePartitions(nil, to: &json)
        let report = try PartitionsReport(answer: json.bytes)
        #expect(report.partitions.count == 1_024)
        #expect(report.partitions.allSatisfy { $0.primary == "n1" && $0.complete == ["n1"] && $0.unfilled.isEmpty })
        #expect(!report.partitions.contains { $0.moving || $0.reign != 1 })
    }
}
