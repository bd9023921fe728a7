import Reactor

// The parts that `tribe import` and `tribe export` share.

extension ClientOptions {
    /// `trusted`: a PEM file to use instead of the system's certificates.
    typealias CopyEnd = (url: RedisURL, trusted: String?)

    /// Milliseconds. A cluster may hold a write back for seconds while it fails over.
    private static let copyTimeout = 30_000

    /// Copies a database, compares both sides, and prints the report.
    func copy(from source: CopyEnd, to target: CopyEnd, extras: ImportRun.Extras) throws -> ImportReport {
        HostProcess.ignoreBrokenPipes()
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let time = timeout == nil ? Self.copyTimeout : try client().timeout
        let report = try ImportRun(
            from: ImportServer("the source", source.url, trusted: source.trusted, loop: loop, timeout: time),
            to: ImportServer("the target", target.url, trusted: target.trusted, loop: loop, timeout: time)
        ).run(extras: extras)
        report.print(asJSON: json)
        return report
    }
}

extension RedisURL {
    /// A server outside the cluster. It never gets `TRIBE_TOKEN`.
    init(foreign text: String, name: String, trusted: String?) throws(CommandFailure) {
        try self.init(text, name: name)
        database = database ?? 0
        password = password ?? ClientOptions.variable("REDISCLI_AUTH")?.word
        guard trusted == nil || checksCertificate else {
            throw CommandFailure(kind: .usage, message: "give \(name) either certificates or ssl_cert_reqs=none")
        }
    }
}

extension NodeClient {
    /// The cluster's end of a copy, with the token. `text` is the value of `option`, and `other` the foreign end.
    func redisURL(_ text: String?, option: String, database: Int?, other: RedisURL) throws -> RedisURL {
        var url = try text.map { try RedisURL($0, name: option) } ?? redisPort(orOption: option)
        // The token of admin.env does not follow a URL that was typed.
        url.password = url.password ?? (text == nil ? token : ClientOptions.variable("TRIBE_TOKEN"))?.word
        if let database, let named = url.database, database != named {
            throw CommandFailure(kind: .usage, message: "\(option) and --database name different databases")
        }
        url.database = database ?? url.database ?? other.database
        return url
    }

    /// Asks a node for its Redis port. The HTTP port would not do for the copy, since JSON cannot carry all bytes.
    private func redisPort(orOption option: String) throws -> RedisURL {
        let response = try request(
            "POST", "/", headers: [("Content-Type", "application/json"), ("Upstash-Response-Format", "resp2")],
            body: #"["INFO","server"]"#.word)
        let base = try addresses.choose { _ throws(CommandFailure) in true }
        guard let port = RedisReply(response.body)?.informationFields["tcp_port"].flatMap({ UInt16($0) }), port > 0,
            let node = HTTPURL(base)
        else { throw CommandFailure(kind: .usage, message: "the node names no Redis port: pass one with \(option)") }
        var url = try RedisURL((node.isSecure ? "rediss://" : "redis://") + node.host, name: "--url")
        url.port = port
        return url
    }
}
