import CacheEngine
import Cluster
import Host
import Reactor
import Web

/// One operation of a batch, as read from its body.
struct BatchOperation: Sendable {
    enum Word: String, CaseIterable {
        case get, put, delete, increment
    }

    enum Action: Sendable {
        case get
        case put(Put)
        case delete
        case increment(by: Int64, ttl: UInt64?)
    }

    struct Put: Sendable {
        let value: [UInt8]
        let contentType: [UInt8]
        let contentEncoding: [UInt8]
        let ttl: UInt64?
        let stale: UInt64?
        let tags: [[UInt8]]
        let condition: CacheCondition
    }

    let key: [UInt8]
    let action: Action

    /// The operation requires all of these.
    var roles: Roles {
        switch action {
        case .get: .read
        case .put, .delete: .write
        case .increment: [.read, .write]
        }
    }

    static var shape: JSONShape<BatchOperation> {
        .object { read(&$0) }
    }

    private static func read(_ fields: inout JSONFields) -> BatchOperation? {
        let word: Word? = fields.required("op", .word)
        let key = readKey(&fields)
        var action: Action?
        switch word {
        case .get: action = .get
        case .delete: action = .delete
        case .increment:
            let by = fields.optional("by", .integer(in: Int64.min...Int64.max)) ?? 1
            action = .increment(by: by, ttl: fields.optional("ttl", .ttl))
        case .put: action = readPut(&fields).map(Action.put)
        case nil: break
        }
        guard let key, let action else { return nil }
        return BatchOperation(key: key, action: action)
    }

    /// Reads the key from `key` or `key64`. Exactly one of them must be present.
    private static func readKey(_ fields: inout JSONFields) -> [UInt8]? {
        let phrase = "a key of 1 to \(HTTPExchange.keyMax) bytes"
        let text: [UInt8]? = fields.optional(
            "key",
            .text(phrase) { text in
                (1...HTTPExchange.keyMax).contains(text.utf8.count) ? Array(text.utf8) : nil
            })
        let binary: [UInt8]? = fields.optional(
            "key64",
            .text("\(phrase) in base64") { text in
                guard let key = try? Base64.decode(text.utf8.span) else { return nil }
                return (1...HTTPExchange.keyMax).contains(key.count) && !DatabaseID.isReserved(key.span) ? key : nil
            })
        if text == nil, binary == nil { _ = fields.required("key", .string) }
        if text != nil, binary != nil { fields.addError("key64", "Cannot be combined with key.") }
        return text ?? binary
    }

    private static func readPut(_ fields: inout JSONFields) -> Put? {
        let value: [UInt8]? = fields.required("value", .base64)
        let contentType = fields.optional("contentType", .fieldValue(max: CacheMetadata.contentTypeMax))
        let contentEncoding = fields.optional("contentEncoding", .fieldValue(max: CacheMetadata.contentEncodingMax))
        let ttl = fields.optional("ttl", .ttl)
        let stale = fields.optional("stale", .ttl)
        if stale != nil, ttl == nil { fields.addError("stale", "Without a ttl an entry never becomes stale: add ttl.") }
        let tags = fields.optional("tags", .array(of: .tag, countMax: CacheMetadata.tagsMax))
        let ifMatch = fields.optional(
            "ifMatch",
            .text("an entity tag") { text in
                try? EntityTags(text.utf8.span, comparison: .strong)
            })
        let ifNoneMatch = fields.optional("ifNoneMatch", .text("\"*\"") { $0 == "*" ? true : nil })
        if ifMatch != nil, ifNoneMatch != nil { fields.addError("ifMatch", "Cannot be combined with ifNoneMatch.") }
        guard let value else { return nil }
        return Put(
            value: value, contentType: contentType ?? [], contentEncoding: contentEncoding ?? [], ttl: ttl,
            stale: stale, tags: tags ?? [], condition: condition(ifMatch, isNew: ifNoneMatch == true)
        )
    }

    private static func condition(_ match: EntityTags?, isNew: Bool) -> CacheCondition {
        switch match {
        case nil: isNew ? .ifAbsent : .always
        case .any: .ifPresent
        case .one(let version): .ifVersion([version])
        case .several(let versions): .ifVersion(versions)
        }
    }
}

extension JSONShape where Output == [UInt8] {
    /// Text that is valid as a header value.
    static func fieldValue(max: Int) -> JSONShape {
        .text("at most \(max) visible ASCII characters") { text in
            let bytes = Array(text.utf8)
            return bytes.count <= max && bytes.allSatisfy { $0 >= 0x20 && $0 < 0x7F } ? bytes : nil
        }
    }

    static var base64: JSONShape {
        .text("a value in base64") { text in
            try? Base64.decode(text.utf8.span)
        }
    }

    static var tag: JSONShape {
        .text("a tag of 1 to \(CacheQuery.tagLengthMax) bytes") { text in
            (1...CacheQuery.tagLengthMax).contains(text.utf8.count) ? Array(text.utf8) : nil
        }
    }
}

extension Problem {
    init(_ refusal: BatchAllowance.Refusal) {
        switch refusal {
        case .answerTooLarge:
            let max = ByteSize.render(BatchAllowance.answerMax)
            self.init(.answerTooLarge, "This value would make the response larger than \(max).")
        case .noMemory:
            self.init(.overloaded, "Not enough memory to return this value right now.")
        }
    }
}

// MARK: - Running

extension BatchOperation {
    /// Runs the operation and returns its result as JSON. Call on the loop that owns the key.
    func run(
        on shard: isolated CacheShard, within allowance: BatchAllowance, requestID: String
    ) -> [UInt8] {
        var writer = JSONWriter()
        writer.object { writer in
            do throws(CacheError) {
                switch action {
                case .get: get(on: shard, within: allowance, to: &writer, requestID)
                case .put(let put): try store(put, on: shard, to: &writer, requestID)
                case .delete:
                    _ = shard.remove(key.span)
                    writer.member("status", 204)
                case .increment(let by, let ttl):
                    let deadlines = Deadlines(now: shard.now, ttl: ttl, stale: nil)
                    let sum = try shard.increment(key.span, by: by, deadlines: deadlines)
                    writer.member("status", 200)
                    writer.member("value", Int(sum))
                }
            } catch {
                Self.write(Problem(error), to: &writer, requestID)
            }
        }
        return writer.bytes
    }

    private func get(
        on shard: isolated CacheShard, within allowance: BatchAllowance, to writer: inout JSONWriter,
        _ requestID: String
    ) {
        let now = shard.now
        let isHit = shard.withEntry(key.span) { entry in
            guard !entry.isStructure else { return Self.write(Problem(CacheError.wrongKind), to: &writer, requestID) }
            if let refusal = allowance.reserveBytes(Base64.encodedCount(entry.valueLength)) {
                return Self.write(Problem(refusal), to: &writer, requestID)
            }
            writer.member("status", 200)
            writer.key("value")
            writer.string(utf8: Base64.encode(entry.value).span)
            if !entry.contentType.isEmpty {
                writer.key("contentType")
                writer.string(utf8: entry.contentType)
            }
            if !entry.contentEncoding.isEmpty {
                writer.key("contentEncoding")
                writer.string(utf8: entry.contentEncoding)
            }
            writer.member("etag", entry.version.entityTag.text)
            Self.writeTTL(entry.deadlines, now: now, to: &writer)
        }
        if !isHit {
            Self.write(Problem(.notFound, "The cache has no fresh value under this key."), to: &writer, requestID)
        }
    }

    static func writeTTL(_ deadlines: Deadlines, now: UInt64, to writer: inout JSONWriter) {
        if deadlines.expiresAt == 0 {
            writer.key("ttl")
            writer.null()
        } else {
            let left = deadlines.expiresAt > now ? deadlines.expiresAt - now : 0
            // The time left can exceed `ttlMax` if this loop's clock lags behind the one that set the deadline.
            writer.member("ttl", min(.milliseconds(left), CacheQuery.ttlMax).text)
        }
    }

    private func store(
        _ put: Put, on shard: isolated CacheShard, to writer: inout JSONWriter, _ requestID: String
    ) throws(CacheError) {
        let valueMax = shard.valueMax
        guard put.value.count <= valueMax else {
            let problem = Problem(.payloadTooLarge, "The value must not exceed \(ByteSize.render(valueMax)).")
            return Self.write(problem, to: &writer, requestID)
        }
        let tags = put.tags.map { shard.tagID(of: $0.span) }
        let metadata = CacheMetadata(
            deadlines: Deadlines(now: shard.now, ttl: put.ttl, stale: put.stale), contentType: put.contentType.span,
            contentEncoding: put.contentEncoding.span, tags: tags.span)
        switch try shard.put(key.span, .bytes(put.value.span), metadata, condition: put.condition) {
        case .stored(let version, let isNew):
            writer.member("status", isNew ? 201 : 204)
            writer.member("etag", version.entityTag.text)
        case .failed(let current):
            let detail =
                current == nil ? "No entry has this key." : "The stored entry does not meet the operation's condition."
            Self.write(Problem(.preconditionFailed, detail), to: &writer, requestID)
            if let current { writer.member("etag", current.entityTag.text) }
        case .leaseVoid:
            preconditionFailure("an operation of a batch has no lease")
        }
    }

    /// The JSON result of a failed operation.
    static func result(_ problem: Problem, _ requestID: String) -> [UInt8] {
        var writer = JSONWriter()
        writer.object { write(problem, to: &$0, requestID) }
        return writer.bytes
    }

    private static func write(_ problem: Problem, to writer: inout JSONWriter, _ requestID: String) {
        writer.member("status", Int(problem.entry.status))
        writer.key("problem")
        problem.write(to: &writer, requestID: requestID)
    }
}
