import Foundation
import Host
import Reactor
import Testing

@testable import Node
@testable import RedisAPI
@testable import Web

@Suite struct OpenAPITests {
    static let routes = ServiceList.routes.map(\.route)

    private let bytes: [UInt8]
    private let root: [String: Any]

    init() throws {
        bytes = try OpenAPIDocument(title: "Tribe", version: "1.2.3", routes: Self.routes).bytes
        root = try #require(JSONSerialization.jsonObject(with: Data(bytes)) as? [String: Any])
    }

    @Test func theRoutesOfTheTableDoNotClash() throws {
        _ = try Router(Self.routes.map { ($0.method, $0.pattern, $0.operation.id) })
    }

    @Test func everyRouteOfTheTableIsInTheDocumentAndNothingElse() throws {
        var listed: Set<String> = []
        for (path, item) in try paths {
            for (method, operation) in item {
                let id = try #require(operation["operationId"] as? String)
                listed.insert("\(method.uppercased()) \(path) \(id)")
            }
        }
        let own = try Self.routes.map { route in
            "\(route.method.name) \(try RoutePattern(route.pattern).template) \(route.operation.id)"
        }
        let implied = own.filter { $0.hasPrefix("GET ") }.map { "HEAD \($0.dropFirst(4))Head" }
        #expect(listed == Set(own + implied))
    }

    @Test func everyParameterOfAPatternIsDescribed() throws {
        for (path, item) in try paths {
            for (method, operation) in item {
                let parameters = try #require(operation["parameters"] as? [[String: Any]])
                let described = parameters.filter { $0["in"] as? String == "path" }.compactMap { $0["name"] as? String }
                #expect(described == (try RoutePattern(path)).parameters.map(\.name), "\(method) \(path)")
            }
        }
    }

    /// The Upstash front has its own errors: see the next test.
    @Test func everyBodyIsTypedAndEveryErrorIsAProblem() throws {
        for (path, item) in try paths {
            for (method, operation) in item where operation["tags"] as? [String] != ["Commands"] {
                let responses = try #require(operation["responses"] as? [String: [String: Any]])
                for (status, response) in responses {
                    let content = response["content"] as? [String: [String: Any]] ?? [:]
                    #expect(content.values.allSatisfy { $0["schema"] is [String: Any] })
                    let mayHaveBody = method != "head" && Int(status)! >= 400
                    #expect((content["application/problem+json"] != nil) == mayHaveBody, "\(method) \(path) \(status)")
                }
            }
        }
    }

    @Test func theUpstashFrontIsDescribedWithItsOwnErrors() throws {
        let routes: [Route<Void>] = [
            Route(.post, "/", .runCommand(.plain), ()), Route(.post, "/pipeline", .runPipeline(.plain), ()),
            Route(.post, "/multi-exec", .runTransaction(.plain), ()),
        ]
        let bytes = try OpenAPIDocument(title: "Tribe", version: "1.2.3", routes: routes).bytes
        let root = try #require(JSONSerialization.jsonObject(with: Data(bytes)) as? [String: Any])
        let paths = try #require(root["paths"] as? [String: [String: [String: Any]]])
        #expect(Set(paths.keys) == ["/", "/pipeline", "/multi-exec"])
        for operation in paths.values.flatMap(\.values) {
            let responses = try #require(operation["responses"] as? [String: [String: Any]])
            #expect(Set(responses.keys).isSuperset(of: ["200", "400", "401", "403", "503"]))
            for response in responses.values {
                let content = try #require(response["content"] as? [String: Any])
                #expect(content["application/json"] != nil && content["application/problem+json"] == nil)
            }
        }
    }

    @Test func everyOperationThatNeedsATokenSaysWhoMayAndHowItIsRefused() throws {
        let roles = Dictionary(uniqueKeysWithValues: Self.routes.map { ($0.operation.id, $0.operation.role) })
        for operation in try paths.values.flatMap(\.values) {
            let id = try #require(operation["operationId"] as? String)
            let security = try #require(operation["security"] as? [[String: [String]]])
            let responses = try #require(operation["responses"] as? [String: Any])
            let role = try #require(roles[id] ?? roles[String(id.dropLast(4))])
            let names =
                role == .authenticated ? [[]] : role.names.map { id == "incrementCacheEntry" ? ["read", $0] : [$0] }
            #expect(security == names.map { ["token": $0] })
            let needsGrant = ["listen", "listenHead"].contains(id)
            #expect((responses["401"] != nil) == (needsGrant || !role.contains(.open)))
        }
    }

    @Test func everyCapacityProblemCarriesRetryAfter() throws {
        for operation in try paths.values.flatMap(\.values) {
            let responses = try #require(operation["responses"] as? [String: [String: Any]])
            for status in ["429", "503"] {
                let headers = try #require(responses[status]?["headers"] as? [String: Any])
                #expect(headers["Retry-After"] != nil)
            }
        }
    }

    @Test func everyReferenceResolves() throws {
        var references: [String] = []
        collectReferences(of: root, &references)
        #expect(references.count > 100)
        for reference in Set(references) {
            let steps = reference.split(separator: "/").map(String.init)
            #expect(steps.first == "#")
            let target = steps.dropFirst().reduce(root as Any?) { ($0 as? [String: Any])?[$1] }
            #expect(target is [String: Any], "\(reference)")
        }
    }

    @Test func twoDocumentsOfOneTableAreTheSameBytes() throws {
        #expect(try OpenAPIDocument(title: "Tribe", version: "1.2.3", routes: Self.routes).bytes == bytes)
    }

    @Test func aRouteWhoseParametersAreNotDescribedStopsTheStart() async {
        await #expect(processExitsWith: .failure) {
            _ = try OpenAPIDocument(title: "", version: "", routes: [Route(.get, "/a/{name}", .getLiveness, ())])
        }
    }

    @Test func twoOperationsOfOneNameStopTheStart() async {
        await #expect(processExitsWith: .failure) {
            let routes = [Route(.get, "/a", .getLiveness, ()), Route(.get, "/b", .getLiveness, ())]
            _ = try OpenAPIDocument(title: "", version: "", routes: routes)
        }
    }

    /// By path and method.
    private var paths: [String: [String: [String: Any]]] {
        get throws { try #require(root["paths"] as? [String: [String: [String: Any]]]) }
    }

    private func collectReferences(of value: Any, _ references: inout [String]) {
        if let object = value as? [String: Any] {
            if let reference = object["$ref"] as? String {
                references.append(reference)
            }
            for member in object.values {
                collectReferences(of: member, &references)
            }
        } else if let array = value as? [Any] {
            for element in array {
                collectReferences(of: element, &references)
            }
        }
    }
}
