import ArgumentParser
import Foundation
import Testing

@testable import Node

/// The parser accepts every `tribe …` in the code blocks of the users' pages. None of them is run.
struct ManualCommandTests {
    private static let root = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../../..")

    private static func pages() throws -> [String] {
        let names = try FileManager.default.contentsOfDirectory(atPath: root.appending(path: "docs").path())
        return ["README.md", "clients/typescript/README.md"] + names.filter { $0.hasSuffix(".md") }.map { "docs/\($0)" }
    }

    /// The arguments of each call in fenced or indented code.
    private static func commands(in page: String) -> [[String]] {
        let call = /(?:^\s*(?:\$ )?|[|&;(] ?|\/bin\/|sudo |ssh \S+ )(?:[A-Z_]+=\S+ )*tribe (?=[a-z-])/
        var isFenced = false
        var commands: [[String]] = []
        for line in page.replacing("\\\n", with: " ").split(separator: "\n") {
            if line.drop(while: \.isWhitespace).hasPrefix("```") { isFenced.toggle() }
            guard isFenced || line.hasPrefix("    "), line.contains("tribe ") else { continue }
            commands += line.matches(of: call).map { words(in: line[$0.range.upperBound...]) }
        }
        return commands
    }

    /// Splits as a shell does, up to the first operator or comment.
    private static func words(in line: Substring) -> [String] {
        line.matches(of: /\d?[<>]|[|&;)#]|(?:'[^']*'|"[^"]*"|[^\s|&;)<>])+/).map(\.output)
            .prefix { $0.wholeMatch(of: /\d?[<>]|[|&;)#]/) == nil }
            .map { String($0.replacing(/'[^']*'|"[^"]*"/) { $0.output.dropFirst().dropLast() }) }
    }

    /// Nil if the words name a command that does more than print its help.
    private static func objection(to words: [String]) -> String? {
        do {
            let command = try TribeCommand.parseAsRoot(words)
            return type(of: command).configuration.subcommands.isEmpty ? nil : "it lacks a subcommand"
        } catch {
            return TribeCommand.exitCode(for: error).isSuccess ? nil : TribeCommand.message(for: error)
        }
    }

    @Test func theParserAcceptsEveryCommandOfTheManual() throws {
        var count = 0
        for page in try Self.pages() {
            for words in Self.commands(in: try String(contentsOf: Self.root.appending(path: page), encoding: .utf8)) {
                #expect(Self.objection(to: words) == nil, "\(page): tribe \(words.joined(separator: " "))")
                count += 1
            }
        }
        #expect(count >= 40)
    }

    @Test func wrongCommandsAreFoundAndRefused() {
        let page = """
            tribe in prose
                $ tribe token new 'a b' --database 8  # without roles
            ```sh
            id=$(tribe jobs) && tribe status \\
              --wait soon 2> log
            ```
            """
        let commands = Self.commands(in: page)
        #expect(commands == [["token", "new", "a b", "--database", "8"], ["jobs"], ["status", "--wait", "soon"]])
        #expect(commands.allSatisfy { Self.objection(to: $0) != nil })
    }
}
