import CacheEngine
import Cluster
import Host
import Reactor
import Web

extension CacheHandlers {
    /// `PUT /v1/cache/{key}`
    static func put(
        _ shard: isolated CacheShard, _ node: NodeContext, _ exchange: HTTPExchange, _ key: Span<UInt8>,
        _ body: Span<UInt8>
    ) {
        let head = exchange.head
        let query = CacheQuery(head.query, allowed: [.ttl, .stale, .tags, .acks])
        var errors = query.errors
        let condition = readCondition(head, &errors)
        refuseRepeated(
            [(.contentType, "Content-Type"), (.contentEncoding, "Content-Encoding")], head, &errors)
        let contentType = head.valueOrEmpty(of: .contentType)
        if contentType.count > CacheMetadata.contentTypeMax {
            errors.append(Problem.Failure(header: "Content-Type", "At most \(CacheMetadata.contentTypeMax) bytes."))
        }
        let contentEncoding = head.valueOrEmpty(of: .contentEncoding)
        if contentEncoding.count > CacheMetadata.contentEncodingMax {
            errors.append(
                Problem.Failure(header: "Content-Encoding", "At most \(CacheMetadata.contentEncodingMax) bytes."))
        }
        guard errors.isEmpty else { return exchange.respond(invalid: errors) }
        guard checkAcks(query.acks, node, exchange) else { return }
        let tagIDs = query.tags.map { shard.tagID(of: $0.span) }
        let metadata = CacheMetadata(
            deadlines: Deadlines(now: shard.now, ttl: query.ttl, stale: query.stale), contentType: contentType,
            contentEncoding: contentEncoding, tags: tagIDs.span)
        do throws(CacheError) {
            if let blob = exchange.body {
                answerPut(exchange, node, try store(shard, head, key, .blob(blob), metadata, condition))
            } else {
                answerPut(exchange, node, try store(shard, head, key, .bytes(body), metadata, condition))
            }
        } catch {
            exchange.respond(error)
        }
    }

    /// Stores the value. If the request names a refresh lease in `X-Tribe-Refresh`, that lease must still be valid.
    private static func store(
        _ shard: isolated CacheShard, _ head: HTTPRequestHead, _ key: Span<UInt8>, _ value: CacheValue,
        _ metadata: CacheMetadata, _ condition: CacheCondition
    ) throws(CacheError) -> ShardPutOutcome {
        guard let text = head[.xTribeRefresh] else {
            return try shard.put(key, value, metadata, condition: condition)
        }
        guard let token = LeaseToken(text: text) else { return .leaseVoid }
        return try shard.storeUnderLease(token, key, value, metadata, condition: condition)
    }

    private static func answerPut(_ exchange: HTTPExchange, _ node: NodeContext, _ outcome: ShardPutOutcome) {
        switch outcome {
        case .stored(let version, let isNew):
            let response = exchange.respond(isNew ? .created : .noContent)
            response.header("ETag") { writeTag(version, to: $0) }
            writeCopies(response, node)
            response.finish()
        case .failed(let current):
            answerFailedCondition(exchange, current: current)
        case .leaseVoid:
            exchange.respond(
                .refreshStale,
                "The refresh lease is no longer valid: it expired, was settled or given up, or the key or one of its "
                    + "tags was changed or invalidated since. Nothing was stored.")
        }
    }

    static func answerFailedCondition(_ exchange: HTTPExchange, current: Version?) {
        let detail =
            current == nil ? "No entry has this key." : "The stored entry does not meet the request's condition."
        exchange.respond(.preconditionFailed, detail) { response in
            if let current { response.header("ETag") { writeTag(current, to: $0) } }
        }
    }

    /// Adds `X-Tribe-Copies`, unless the response is captured to be sent after replication. In that case the client's
    /// node adds the header when it sends the response.
    static func writeCopies(_ response: borrowing HTTPResponse, _ node: NodeContext) {
        guard !response.exchange.isCaptured else { return }
        response.header("X-Tribe-Copies") { output in
            output.append(decimal: node.copies.holding)
            output.append("/")
            output.append(decimal: node.copies.wanted)
        }
    }

    /// Checks that the cluster can provide the requested `acks`, before anything is written. If not, responds with an
    /// error and returns false (cache rule: acknowledgements; a client never gets fewer copies than it asked for). A
    /// captured exchange came through the forwarder, which has already checked that enough nodes are alive.
    static func checkAcks(_ acks: Int?, _ node: NodeContext, _ exchange: HTTPExchange) -> Bool {
        guard let acks, acks > 0 else { return true }
        guard acks < node.live.replicas else {
            let most = node.live.replicas - 1
            exchange.respond(invalid: [
                Problem.Failure(parameter: "acks", "At most \(most): replicas minus the primary.")
            ]
            )
            return false
        }
        guard exchange.isCaptured || acks <= node.copies.othersAlive else {
            exchange.respond(
                .notEnoughCopies,
                "acks=\(acks) asks for more replicas beyond the primary than there are other living nodes "
                    + "(\(node.copies.othersAlive)). Nothing was written.")
            return false
        }
        return true
    }

    /// `DELETE /v1/cache/{key}`
    static func delete(
        _ shard: isolated CacheShard, _ node: NodeContext, _ exchange: HTTPExchange, _ key: Span<UInt8>
    ) {
        var errors: [Problem.Failure] = []
        let condition = readCondition(exchange.head, &errors)
        guard errors.isEmpty else { return exchange.respond(invalid: errors) }
        switch shard.remove(key, condition: condition) {
        case .removed, .absent:
            let response = exchange.respond(.noContent)
            writeCopies(response, node)
            response.finish()
        case .failed(let current):
            answerFailedCondition(exchange, current: current)
        }
    }

    /// `POST /v1/cache/{key}/touch`
    static func touch(
        _ shard: isolated CacheShard, _ node: NodeContext, _ exchange: HTTPExchange, _ key: Span<UInt8>,
        _ body: Span<UInt8>
    ) {
        let head = exchange.head
        let query = CacheQuery(head.query, allowed: [.ttl])
        guard query.errors.isEmpty else { return exchange.respond(invalid: query.errors) }
        let isInURL = query.ttl != nil
        let read = exchange.readJSON(body, isOptional: isInURL) { fields in
            let ttl = isInURL ? fields.optional("ttl", .ttl) : fields.required("ttl", .ttl)
            return (ttl: ttl, stale: fields.optional("stale", .ttl))
        }
        guard let (ttl, stale) = read else { return }
        guard checkCondition(shard, exchange, key) else { return }
        do throws(CacheError) {
            let deadlines = Deadlines(now: shard.now, ttl: ttl ?? query.ttl, stale: stale)
            guard try shard.touch(key, deadlines) else { return answerMiss(exchange, token: nil) }
            let response = exchange.respond(.noContent)
            writeCopies(response, node)
            response.finish()
        } catch {
            exchange.respond(error)
        }
    }

    /// `POST /v1/cache/{key}/increment`
    static func increment(
        _ shard: isolated CacheShard, _ node: NodeContext, _ exchange: HTTPExchange, _ key: Span<UInt8>,
        _ body: Span<UInt8>
    ) {
        let read = exchange.readJSON(body, isOptional: true) { fields in
            (by: fields.optional("by", .integer(in: Int64.min...Int64.max)) ?? 1, ttl: fields.optional("ttl", .ttl))
        }
        guard let (by, ttl) = read else { return }
        let head = exchange.head
        let query = CacheQuery(head.query, allowed: [.ttl])
        guard query.errors.isEmpty else { return exchange.respond(invalid: query.errors) }
        guard checkCondition(shard, exchange, key) else { return }
        do throws(CacheError) {
            let deadlines = Deadlines(now: shard.now, ttl: ttl ?? query.ttl, stale: nil)
            let value = try shard.increment(key, by: by, deadlines: deadlines)
            let response = exchange.respond(.ok)
            response.jsonHeaders()
            writeCopies(response, node)
            response.finish(body: "{\"value\":\(value)}\n")
        } catch {
            exchange.respond(error)
        }
    }

    /// Checks `If-Match` and `If-None-Match` against the current entry. If one is malformed or not met, responds with
    /// an error and returns false.
    private static func checkCondition(
        _ shard: isolated CacheShard, _ exchange: HTTPExchange, _ key: Span<UInt8>
    ) -> Bool {
        var errors: [Problem.Failure] = []
        let condition = readCondition(exchange.head, &errors)
        guard errors.isEmpty else {
            exchange.respond(invalid: errors)
            return false
        }
        guard case .fails(let current) = shard.check(condition, key) else { return true }
        answerFailedCondition(exchange, current: current)
        return false
    }

    /// Adds an error for each of these headers that the request repeats. Otherwise every occurrence but the first would
    /// be silently ignored.
    private static func refuseRepeated(
        _ names: [(HTTPFieldName, String)], _ head: HTTPRequestHead, _ errors: inout [Problem.Failure]
    ) {
        for (name, spelling) in names where head.count(of: name) > 1 {
            errors.append(
                Problem.Failure(header: spelling, "Send this header once, not \(head.count(of: name)) times."))
        }
    }

    /// The condition that `If-Match` and `If-None-Match` put on the current entry.
    static func readCondition(_ head: HTTPRequestHead, _ errors: inout [Problem.Failure]) -> CacheCondition {
        refuseRepeated([(.ifNoneMatch, "If-None-Match")], head, &errors)
        let wanted = readIfMatch(head, &errors)
        if head[.ifMatch] != nil {
            guard head[.ifNoneMatch] == nil else {
                errors.append(Problem.Failure(header: "If-Match", "Cannot be combined with If-None-Match."))
                return .always
            }
            switch wanted {
            case nil: return .always
            case .any: return .ifPresent
            case .one(let version): return .ifVersion([version])
            case .several(let versions): return .ifVersion(versions)
            }
        }
        guard let list = head[.ifNoneMatch] else { return .always }
        switch readEntityTags(list, "If-None-Match", .weak, &errors) {
        case nil: return .always
        case .any: return .ifAbsent
        case .one(let version): return .ifNotVersion([version])
        case .several(let versions): return .ifNotVersion(versions)
        }
    }

    /// Parses `If-Match`. Returns nil if the header is missing or malformed.
    static func readIfMatch(_ head: HTTPRequestHead, _ errors: inout [Problem.Failure]) -> EntityTags? {
        refuseRepeated([(.ifMatch, "If-Match")], head, &errors)
        guard let list = head[.ifMatch] else { return nil }
        return readEntityTags(list, "If-Match", .strong, &errors)
    }

    private static func readEntityTags(
        _ list: Span<UInt8>, _ header: String, _ comparison: EntityTags.Comparison,
        _ errors: inout [Problem.Failure]
    ) -> EntityTags? {
        do throws(EntityTags.Failure) {
            return try EntityTags(list, comparison: comparison)
        } catch {
            errors.append(Problem.Failure(header: header, error.detail))
            return nil
        }
    }
}

extension Deadlines {
    /// Converts durations in milliseconds to deadlines. Without a `ttl`, the entry never expires.
    init(now: UInt64, ttl: UInt64?, stale: UInt64?) {
        guard let ttl else {
            self = .none
            return
        }
        let expiresAt = now + ttl
        self.init(expiresAt: expiresAt, staleUntil: stale.map { expiresAt + $0 } ?? 0)
    }
}

extension JSONShape where Output == UInt64 {
    static var ttl: JSONShape {
        JSONShape { value, errors in
            // A bare number means seconds.
            let text = value.kind == .number ? value.sourceText : value.string ?? ""
            let time = (try? DurationText.parse(text.utf8.span).milliseconds) ?? 0
            if time > 0, UInt64(time) <= CacheQuery.ttlMax.milliseconds { return UInt64(time) }
            errors.add(
                value.string == nil ? .wrongType : .invalidValue, at: value,
                "expected a duration such as \"60s\", got \(value.excerpt)")
            return nil
        }
    }
}
