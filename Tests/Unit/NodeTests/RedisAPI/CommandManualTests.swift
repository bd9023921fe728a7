import Foundation
import RedisCommands
import Testing

@testable import RedisAPI

@Suite struct CommandManualTests {
    private static let file = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appending(path: "../../../../docs/commands.md").standardized

    @Test func theManualIsWhatTheTableSays() throws {
        let text = CommandManual(table: .shared).text
        if ProcessInfo.processInfo.environment["TRIBE_WRITE_MANUAL"] != nil {
            try Data(text.utf8).write(to: Self.file)
        }
        #expect(try String(contentsOf: Self.file, encoding: .utf8) == text)
    }

    @Test func everyCommandIsDescribed() {
        for command in CommandTable.shared.commands.flatMap({ [$0] + $0.subcommands }) {
            #expect(command.summary.hasSuffix("."), "\(command.name)")
            #expect(command.name == command.name.lowercased())
            #expect(!command.since.isEmpty && !command.complexity.isEmpty)
        }
    }

    @Test func everyCommandWithSubcommandsHasHelp() {
        for command in CommandTable.shared.commands where !command.subcommands.isEmpty {
            #expect(command.subcommands.contains { $0.name == command.name + "|help" }, "\(command.name)")
        }
    }

    @Test func keysStandWhereTheTableSaysTheyDo() {
        for command in CommandTable.shared.commands where command.isKeyed && !command.keys.isMovable {
            let least = abs(command.arity)
            let indexes = Array(command.keys.indexes(in: least))
            #expect(
                !indexes.isEmpty && indexes.allSatisfy { (1..<max(least, 2)).contains($0) },
                "\(command.name): \(indexes)")
        }
    }
}
