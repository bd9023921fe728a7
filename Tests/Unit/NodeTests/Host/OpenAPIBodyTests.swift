import Foundation
import Host
import Reactor
import TestSupport
import Testing

@testable import Node
@testable import Web

/// Checks the document's request bodies against a running node.
@Suite struct OpenAPIBodyTests {
    private static let routes = TestNode.ofOneLoop.context.api.routes.map(\.route).filter { route in
        route.operation.body?.content.contains { $0.type == "application/json" } ?? false
    }

    @Test(arguments: routes.indices) func aBodyIsRequiredWhereNothingIsDoneWithoutOne(index: Int) throws {
        let route = Self.routes[index]
        let isRequired = try #require(route.operation.body).isRequired
        let client = try TestNode.ofOneLoop.client()
        let target = route.pattern.replacing(/{[^}]*}/, with: "x")
        try client.send(request(route.method.name, target))
        let answer = try client.answer(to: route.method.name)
        if isRequired {
            #expect(answer.status >= 400, "\(route.operation.id)")
        } else {
            #expect(!answer.text.contains("malformed_body"), "\(route.operation.id)")
        }
    }

    @Test func compressedJSONIsRefusedByTheNameOfItsEncoding() throws {
        let client = try TestNode.ofOneLoop.client()
        func increment(_ encoding: String, _ body: String) throws -> HTTPAnswer {
            let fields = "Content-Encoding: \(encoding)\r\n"
            try client.send(request("POST", "/v1/cache/compressed/increment", fields, body: body))
            return try client.answer(to: "POST")
        }
        let refused = try increment("gzip", "\u{1F}\u{8}")
        #expect(refused.status == 415 && refused["accept-encoding"] == "identity")
        #expect(try increment("identity", "{").status == 400)
        #expect(try increment("identity", "{}").status == 200)
    }

    @Test func theResultOfACommandMayHoldOthers() throws {
        let document = TestNode.ofOneLoop.context.api.document
        let root = try JSONSerialization.jsonObject(with: Data([UInt8](span: document.span))) as? [String: Any]
        let schemas = (root?["components"] as? [String: Any])?["schemas"] as? [String: Any]
        let forms = try #require((schemas?["CommandResult"] as? [String: Any])?["oneOf"] as? [[String: Any]])
        let items = forms.compactMap { $0["items"] as? [String: String] }
        #expect(items == [["$ref": "#/components/schemas/CommandResult"]])
    }
}
