import Reactor

@testable import RedisCommands

/// The paths of the JSON commands. Deleting or replacing the matches of any path must leave canonical text.
struct FuzzPaths: FuzzSubject {
    static let name = "paths"

    private let document: JSONDocument

    init() throws {
        document = try JSONDocument(
            text: Array(#"{"a":[1,2.5,{"a":[[],{}],"b":"x,\":"}],"b":{"é":null,"a":true}}"#.utf8))
    }

    var seeds: [[UInt8]] {
        [
            "$..*", "a[2].b", ".b['é']", "$.a[0,0,-1,::-2]", #"$["\u0061"][1:]"#,
            "$..[?(@.a && !@.c) || @ >= 2e0 || @.b != $.a[2].b]", "$[?@[?@ < 'y']]",
        ].map { Array($0.utf8) }
    }

    func run(_ input: [UInt8]) -> Bool {
        var budget = DocumentBudget(replyBytesMax: 1 << 20)
        guard let path = try? DocumentPath(input.span), let matches = try? document.matches(path.segments, &budget)
        else { return false }
        var edits = [DocumentEdit](repeating: DocumentEdit(document), count: 3)
        for node in matches where node > 0 {
            edits[0].remove(node, through: node)
            edits[1].replace(node, with: Array("[0]".utf8))
            if document.kind(node) == .array { edits[2].append(Array("0".utf8), to: node) }
        }
        for edit in edits {
            let text = (try? edit.text(bytesMax: 1 << 20)) ?? []
            check((try? JSONDocument(argument: text.span))?.source == text, String(decoding: text, as: UTF8.self))
        }
        return true
    }
}
