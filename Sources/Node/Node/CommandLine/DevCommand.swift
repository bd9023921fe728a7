import ArgumentParser
import Host
import JobsAPI
import Reactor
import Settings

/// `tribe dev`: one node for a developer's machine.
struct DevCommand: ParsableCommand, NodeCommand {
    static let configuration = CommandConfiguration(
        commandName: "dev",
        abstract: "Start a single node for development. Nothing is written to disk.",
        discussion: """
            Without --tokens, anyone who can connect has full access, so the node listens on loopback addresses only. \
            SIGHUP rereads the tokens file. SIGTERM or Ctrl-C finishes requests in progress and exits with 0; a second \
            signal stops the node at once with exit code 1.

            Every setting has an environment variable: limits.idleTimeout is TRIBE_LIMITS_IDLETIMEOUT.

            EXAMPLES
              tribe dev
              tribe dev --http '[::1]:8080' --loops 2 --memory 1GiB
              tribe dev --set cache.eviction=refuse
              tribe dev --tokens tokens.json
            """)

    @Option(
        help: ArgumentHelp(
            "Address and port for HTTP; port 0 picks a free one. (default: 127.0.0.1:8080)",
            valueName: "host:port"))
    var http: String?

    @Option(
        help: ArgumentHelp(
            "Address and port for the Redis protocol; port 0 picks a free one. (default: 127.0.0.1:6380)",
            valueName: "host:port"))
    var resp: String?

    @OptionGroup var settings: SettingFlags

    @Option(
        help: ArgumentHelp("File of valid tokens, mode 0600. (default: none)", valueName: "file"))
    var tokens: String?

    @Option(
        name: .customLong("tls-cert"),
        help: ArgumentHelp("Certificate chain (PEM). Both ports then accept TLS only.", valueName: "file"))
    var tlsCertificate: String?

    @Option(
        name: .customLong("tls-key"), help: ArgumentHelp("Private key of the certificate (PEM).", valueName: "file"))
    var tlsKey: String?

    var sources: SettingsSources {
        var sources = settings.sources(file: nil, nodeID: nil)
        sources.http = http
        sources.resp = resp
        if let tokens { sources.flags.append(.init(name: "--tokens", key: "tokensFile", text: tokens)) }
        if let tlsCertificate { sources.flags.append(.init(name: "--tls-cert", key: "tls.cert", text: tlsCertificate)) }
        if let tlsKey { sources.flags.append(.init(name: "--tls-key", key: "tls.key", text: tlsKey)) }
        return sources
    }

    func run() throws {
        let reader = SettingsReader(sources: sources)
        let reading = reader.read()
        try reading.exitIfWrong()
        try NodeProcess.run(reading, reader) { node in Self.welcome(node) }
    }

    private static func welcome(_ runtime: NodeRuntime) -> String {
        let isSecure = runtime.context.settings.tls.files != nil
        let url = "\(isSecure ? "https" : "http")://\(runtime.httpAddress)"
        let (curl, redis) = isSecure ? ("curl --cacert FILE", "redis-cli --tls --cacert FILE") : ("curl", "redis-cli")
        let keys = JobService.of(runtime.context).developmentKeys
        let signing = keys.map { "Pushes are signed with TRIBE_SIGNING_KEY=\($0.texts[0])\n" } ?? ""
        return """
            Tribe listens on \(url). Try:

              \(curl) -X PUT --data-binary hello '\(url)/v1/cache/greeting?ttl=60s'
              \(curl) \(url)/v1/cache/greeting
              \(redis) -p \(runtime.respAddress.port) INCR visits

            or open \(url)/ in a browser. Ctrl-C stops it.
            \(runtime.context.settings.jobs.pushKeysFile == nil ? signing : "")
            """
    }
}
