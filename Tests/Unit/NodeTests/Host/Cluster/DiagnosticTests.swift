import Foundation
import Reactor
import Testing
import Web

@testable import Host

struct DiagnosticTests {
    private static let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appending(path: "../../../../..").standardized

    private static func lines(_ diagnostics: [Diagnostic], hasDataDirectory: Bool = true) -> [String] {
        diagnostics.gauges(hasDataDirectory: hasDataDirectory).samples.map { sample in
            sample.labels.map(\.1).joined(separator: " ") + " \(Int(sample.value.number))"
        }
    }

    /// Leaves out the advice after a text's colon, which `tribe status` prints.
    private static func table(of effects: [DiagnosticKind.Effect]) -> String {
        let rows = DiagnosticKind.all.filter { effects.contains($0.effect) }.map { kind in
            let start = kind.example ?? String(kind.text.prefix { $0 != ":" })
            let conditions = kind.conditions.map { "`\($0.rawValue)`" }.joined(separator: ", ")
            return "| \(start) | \(conditions) | \(kind.remedy) |\n"
        }
        return "| it says | condition | what to do |\n|---|---|---|\n" + rows.joined()
    }

    @Test func aDetailStaysTextEvenIfItLooksLikeAGap() {
        #expect(Diagnostic(.jobNotice, "n…", "a … b").text == "n…: a … b")
    }

    @Test func onlyOtherNodesGetTheNamesOfDiagnostics() throws {
        var figures = NodeFigures()
        figures.warnings = [Diagnostic(.cacheFull, "90"), Diagnostic(.keptUnsaved)].sent(.warns)
        figures.issues = [SentDiagnostic(name: "unlinked", text: "has no link to n2")]
        #expect(NodeFigures(bytes: figures.bytes) == figures)

        var status = JSONWriter()
        status.object(figures.write)
        let text = String(decoding: status.bytes, as: UTF8.self)
        #expect(text.contains("has no link to n2") && !text.contains("unlinked"))
    }

    @Test func aConditionIsOneHoweverManyDiagnosticsSetIt() {
        let diagnostics = [
            Diagnostic(.databaseTooLarge, "8"), Diagnostic(.databaseZeroWaits, "0"), Diagnostic(.keptUnsaved),
        ]
        #expect(Self.lines(diagnostics).filter { !$0.hasSuffix(" 0") } == ["group_refuses 1"])
        #expect(diagnostics.texts(.degradesCluster) == [diagnostics[1].text])
    }

    @Test func onlyConditionsThatCanOccurWithoutLabelsAreShownAsZero() {
        #expect(Self.lines([]).contains("snapshot_incomplete 0"))
        #expect(
            !Self.lines([], hasDataDirectory: false).contains { $0.hasPrefix("snapshot") || $0.hasPrefix("revoked") })
        var used = Diagnostic(.revokedTokenUsed, "shop")
        used.label = ("token", "shop")
        #expect(Self.lines([used]).contains("revoked_token_used shop 1"))
    }

    @Test func theListHasEveryDiagnosticKindAndEveryCondition() throws {
        let file = Self.root.appending(path: "Sources/Services/Shared/Host/Status/DiagnosticCatalogue.swift")
        let count = try String(contentsOf: file, encoding: .utf8).ranges(of: "= DiagnosticKind(").count
        #expect(
            Set(DiagnosticKind.all.map(\.text)).count == count && Set(DiagnosticKind.all.map(\.name)).count == count)
        #expect(Set(DiagnosticKind.all.flatMap(\.conditions)) == Set(DiagnosticKind.Condition.allCases))
    }

    @Test func theManualsTablesAreThoseOfTheCatalogue() throws {
        let file = Self.root.appending(path: "docs/troubleshooting.md")
        let mark = "<!-- DiagnosticCatalogue.swift -->\n"
        var parts = try String(contentsOf: file, encoding: .utf8).components(separatedBy: mark)
        try #require(parts.count == 5)
        parts[1] = "\n" + Self.table(of: [.degradesNode, .degradesCluster]) + "\n"
        parts[3] = "\n" + Self.table(of: [.warns, .hindersGrowth, .informs]) + "\n"
        let text = parts.joined(separator: mark)
        if ProcessInfo.processInfo.environment["TRIBE_WRITE_MANUAL"] != nil { try Data(text.utf8).write(to: file) }
        #expect(try String(contentsOf: file, encoding: .utf8) == text)
    }
}
