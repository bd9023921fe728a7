import FoundationEssentials
import Reactor

// Answers without JSON of users are decoded into structs, so that a wrong name is an error and not a default. A member
// that the previous release does not send is optional. A state is a `String`, so that a later release's still prints.

extension NodeClient {
    func get<Answer: Decodable>(_ path: String, as type: Answer.Type) throws(CommandFailure) -> Answer {
        try Answer(answer: request("GET", path).body)
    }
}

extension Decodable {
    init(answer: [UInt8]) throws(CommandFailure) {
        do {
            self = try JSONDecoder().decode(Self.self, from: Data(answer))
        } catch {
            throw CommandFailure(kind: .negative, message: "the node's answer cannot be read: \(error)")
        }
    }

    /// For an item of a list, whose source text `--json` prints.
    init(item: JSONValue) throws(CommandFailure) { try self.init(answer: Array(item.sourceText.utf8)) }
}
