import Cluster
package import Reactor

/// One of the `Assets`, served over HTTP.
package struct EmbeddedFile: Sendable {
    private let bytes: Blob
    private let contentType: StaticString
    /// Further header fields, each ending in a line break.
    private let headers: StaticString
    /// A hash of the bytes, used as the ETag.
    private let version: Version

    package init(_ name: String, contentType: StaticString, headers: StaticString = "") {
        let bytes = Assets.bytes(of: name)
        self.bytes = Blob(copying: bytes.span)
        self.contentType = contentType
        self.headers = headers
        version = Version(time: XXH3.hash(bytes.span, seed: 0), node: 0)
    }

    package func answer(_ exchange: HTTPExchange) {
        let head = exchange.head
        if let tags = head[.ifMatch], !isNamed(in: tags, .strong) {
            return exchange.respond(.preconditionFailed, "This node has another version of the file.")
        }
        var isUnchanged = false
        if let tags = head[.ifNoneMatch] { isUnchanged = isNamed(in: tags, .weak) }

        let response = exchange.respond(isUnchanged ? .notModified : .ok)
        response.header("ETag", version.entityTag.span)
        response.headers("Cache-Control: no-cache\r\n")
        if isUnchanged { return response.finish() }
        response.header("Content-Type", contentType)
        response.headers("X-Content-Type-Options: nosniff\r\n")
        response.headers(headers)
        response.finish(body: bytes)
    }

    private func isNamed(in tags: Span<UInt8>, _ comparison: EntityTags.Comparison) -> Bool {
        (try? EntityTags(tags, comparison: comparison).matches(version)) ?? false
    }
}

extension Operation {
    package static func answers(_ content: Content) -> [Answer] {
        let tag = Header("ETag", "Changes with the file.")
        return [Answer(200, "The file.", [content], headers: [tag]), Answer(304, "Unchanged.", headers: [tag])]
    }
}
