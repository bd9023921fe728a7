import ArgumentParser
import Reactor
import Web

extension CacheCommand {
    struct Scan: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "List keys with size and time to live.",
            discussion: """
                Keys are listed in no useful order. --json prints one object per line. Keys that are not text are \
                printed as base64 with the prefix 'base64:'.

                EXAMPLES
                  tribe cache scan
                  tribe cache scan --prefix user: --limit 20
                  tribe cache scan --json | jq -r .key
                """)

        @Option(help: ArgumentHelp("Only keys with this prefix.", valueName: "text"))
        var prefix: String?

        @Option(help: ArgumentHelp("Maximum number of keys. (default: all)", valueName: "number"))
        var limit: Int?

        @OptionGroup var options: ClientOptions

        private static let pageMax = 1_000

        func validate() throws {
            if let limit, limit < 1 { throw ValidationError("--limit: at least 1") }
        }

        func run() throws {
            try reportingFailures {
                let client = try options.client()
                var left = limit ?? .max
                var cursor: String?
                repeat {
                    var query = ["limit=\(min(left, Self.pageMax))"]
                    if let prefix { query.append("prefix=\(NodeClient.percentEncoded(prefix))") }
                    if let cursor { query.append("cursor=\(NodeClient.percentEncoded(cursor))") }
                    let response = try client.request("GET", "/v1/cache?" + query.joined(separator: "&"))
                    let page = try JSONDocument(response.body, limits: JSONLimits(nodesMax: 1 << 20))
                    left -= printPage(page.root)
                    cursor = page.root.member("next")?.string
                } while cursor != nil && left > 0
            }
        }

        /// Prints the entries of a page; returns how many there were.
        private func printPage(_ page: JSONValue) -> Int {
            guard let elements = page.member("items")?.elements else { return 0 }
            var iterator = elements
            var count = 0
            while let item = iterator.next() {
                count += 1
                if options.json {
                    HostProcess.writeToStandardOutput(item.sourceText + "\n")
                } else {
                    let key = item.member("key")?.string ?? "base64:" + (item.member("key64")?.string ?? "")
                    let ttl = DurationText.approximate(item.member("ttl")?.string ?? "-")
                    let size = item.member("size")?.int64 ?? 0
                    HostProcess.writeToStandardOutput("\(Terminal.plain(key))\t\(size)\t\(ttl)\n")
                }
            }
            return count
        }
    }

    struct Stats: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a node's entries, memory and hit rate.",
            discussion: """
                Counters start at zero when the node starts.

                EXAMPLES
                  tribe cache stats
                  tribe cache stats --json
                """)

        @OptionGroup var options: ClientOptions

        func run() throws {
            try reportingFailures {
                let metrics = try MetricsReading(options.client().request("GET", "/metrics").body)
                let figures = CacheFigures(metrics)
                if options.json {
                    Terminal.print(figures.write)
                } else {
                    HostProcess.writeToStandardOutput(figures.text)
                }
            }
        }
    }
}

/// The statistics of one node's cache.
struct CacheFigures: Equatable {
    let entries: Int
    /// Those of `entries` that belong to `/v1/cache`. Nil if the node does not tell.
    let httpEntries: Int?
    let memoryUsed: Int
    let memoryBudget: Int
    let hits: Int
    let misses: Int
    let evictions: Int
    let expirations: Int
    let refusals: Int

    init(_ metrics: MetricsReading) {
        func count(_ name: String) -> Int { Int(metrics.sum(of: name)) }
        entries = count(MetricName.cacheEntries)
        httpEntries = metrics.value(of: MetricName.databaseEntries, ("database", MetricName.httpCacheLabel)).map(
            Int.init)
        memoryUsed = count(MetricName.cacheMemoryUsedBytes)
        memoryBudget = count(MetricName.cacheMemoryBudgetBytes)
        hits = count(MetricName.cacheHits)
        misses = count(MetricName.cacheMisses)
        evictions = count(MetricName.cacheEvictions)
        expirations = count(MetricName.cacheExpirations)
        refusals = count(MetricName.cacheRefusals)
    }

    /// Nil: nothing was asked for yet.
    var hitRate: Double? { hits + misses == 0 ? nil : Double(hits) / Double(hits + misses) }

    var text: String {
        let percent = memoryBudget == 0 ? 0 : memoryUsed * 100 / memoryBudget
        let memory = "\(ByteText.rounded(memoryUsed)) of \(ByteText.rounded(memoryBudget)) (\(percent) %)"
        let rate = hitRate.map { "\(Int(($0 * 1_000).rounded()) / 10).\(Int(($0 * 1_000).rounded()) % 10) %" } ?? "-"
        return """
            entries      \(entries)\(httpEntries.map { "\nHTTP cache   \($0) of them" } ?? "")
            memory       \(memory)
            hit rate     \(rate) (\(hits) hits, \(misses) misses)
            evicted      \(evictions)
            expired      \(expirations)
            refused      \(refusals)

            """
    }

    func write(to json: inout JSONWriter) {
        let numbers = [
            ("entries", entries), ("memoryUsed", memoryUsed), ("memoryBudget", memoryBudget), ("hits", hits),
            ("misses", misses), ("evictions", evictions), ("expirations", expirations), ("refusals", refusals),
        ]
        for (name, number) in numbers + (httpEntries.map { [("httpEntries", $0)] } ?? []) {
            json.key(name)
            json.integer(number)
        }
        json.key("hitRate")
        if let hitRate { json.double(hitRate) } else { json.null() }
    }
}
