import CacheEngine
import Reactor
import RedisCommands
import Web

// Converts Redis replies to HTTP responses.

extension UpstashFront {
    /// Answers one command, if the client is still waiting.
    func answer(_ exchange: HTTPExchange, _ reply: Reply, _ format: UpstashFormat, mayWrite: Bool) {
        guard exchange.isAnswerable else { return }
        if case .error(let error) = reply { return answerError(exchange, error) }
        guard reply.weight <= answerMax else { return answerError(exchange, .answerTooLarge) }
        switch format {
        case .resp2: answerRESP(exchange) { $0.write(reply) }
        case .text, .base64: answerJSON(exchange, mayWrite: mayWrite) { $0.result(reply, isBase64: format == .base64) }
        }
    }

    /// Answers a pipeline or a transaction.
    func answer(_ exchange: HTTPExchange, list replies: [Reply], _ format: UpstashFormat, mayWrite: Bool) {
        guard exchange.isAnswerable else { return }
        guard replies.reduce(0, { $0 + $1.weight }) <= answerMax else {
            return answerError(exchange, .answerTooLarge)
        }
        for case .error(let error) in replies { countError(error, of: exchange) }
        switch format {
        case .resp2:
            answerRESP(exchange) { writer in
                writer.array(replies.count)
                for reply in replies { writer.write(reply) }
            }
        case .text, .base64:
            answerJSON(exchange, mayWrite: mayWrite) { writer in
                writer.array { writer in
                    for reply in replies { writer.result(reply, isBase64: format == .base64) }
                }
            }
        }
    }

    /// Answers GET. In base64, which most clients ask for, a short value goes straight from the table to the output.
    func answerValue(of key: Span<UInt8>, _ exchange: HTTPExchange, _ format: UpstashFormat) {
        let isHit = executor.keyspace.withEntry(key) { entry in
            guard !entry.isStructure else { return answerError(exchange, .wrongType) }
            let value = entry.value
            guard format == .base64, value.count <= UpstashLimits.uncharged else {
                return answerJSON(exchange, mayWrite: false) { writer in
                    writer.object { writer in
                        writer.key("result")
                        writer.string(value, isBase64: format == .base64)
                    }
                }
            }
            let response = exchange.respond(.ok)
            addFields(to: response)
            response.finish(count: Base64.encodedCount(value.count) + 13) { output in
                output.append("{\"result\":\"")
                output.append(base64: value)
                output.append("\"}")
            }
        }
        if !isHit { answer(exchange, .null, format, mayWrite: false) }
    }

    func answerError(_ exchange: HTTPExchange, _ error: CommandError) {
        countError(error, of: exchange)
        guard error != .loading, error != .moving else {
            return answerError(exchange, HTTPStatus(503), error.text) { $0.headers("Retry-After: 1\r\n") }
        }
        answerError(exchange, HTTPStatus(error.isRefusalOfAccess ? 403 : 400), error.text)
    }

    /// `extra` writes further header fields.
    func answerError(
        _ exchange: HTTPExchange, _ status: HTTPStatus, _ text: String,
        extra: (borrowing HTTPResponse) -> Void = { _ in }
    ) {
        guard exchange.isAnswerable else { return }
        var writer = JSONWriter()
        writer.object { $0.member("error", text) }
        let response = exchange.respond(status)
        extra(response)
        addFields(to: response)
        response.finish(body: writer.span)
    }

    private func answerJSON(_ exchange: HTTPExchange, mayWrite: Bool, _ write: (inout JSONWriter) -> Void) {
        writer.removeAll(keepingCapacity: true)
        write(&writer)
        let written = writer
        let text = written.span
        if text.count <= UpstashLimits.uncharged {
            let response = exchange.respond(.ok)
            addFields(to: response)
            response.finish(body: text)
        } else {
            answerLarge(exchange, text, mayWrite: mayWrite)
        }
        if text.count > UpstashLimits.reusedBufferMax { writer = JSONWriter() }
    }

    /// Charges the answer for as long as the client takes to read it.
    private func answerLarge(_ exchange: HTTPExchange, _ text: Span<UInt8>, mayWrite: Bool) {
        let bytes = text.count + Blob.overhead
        guard let budget = ReplyCharge.charge(bytes, mayWrite: mayWrite, to: executor.cache.account) else {
            return answerError(exchange, HTTPStatus(503), "ERR not enough memory for the reply") {
                $0.headers("Retry-After: 1\r\n")
            }
        }
        let blob = Blob(capacity: text.count, charged: budget)
        blob.append(text)
        let response = exchange.respond(.ok)
        addFields(to: response)
        response.finish(body: blob)
    }

    private func answerRESP(_ exchange: HTTPExchange, _ write: (RESPWriter) -> Void) {
        let buffer = OutputBuffer()
        write(RESPWriter(buffer, .two))
        let response = exchange.respond(.ok)
        addSyncToken(to: response)
        response.headers("Content-Type: application/octet-stream\r\nCache-Control: no-store\r\n")
        response.headers("X-Content-Type-Options: nosniff\r\n")
        response.finish(count: buffer.remaining) { $0.append(contentsOf: buffer) }
    }

    private func addFields(to response: borrowing HTTPResponse) {
        addSyncToken(to: response)
        response.jsonHeaders()
    }

    /// On one node every request sees all earlier writes, so tokens that clients send back are ignored. A token only
    /// has to change after each write.
    func addSyncToken(to response: borrowing HTTPResponse) {
        response.header("Upstash-Sync-Token") { output in
            output.append(syncTokenPrefix)
            output.append(hex: executor.redis.upstashWrites, digits: 16)
        }
    }
}

extension Reply {
    /// The reply's approximate size in bytes.
    var weight: Int {
        let own = 16
        switch self {
        case .ok, .integer, .double, .null, .nullArray, .status: return own
        case .bytes(let bytes): return own + bytes.count
        case .text(let text), .line(let text), .verbatim(let text): return own + text.utf8.count
        case .blob(let blob): return own + blob.count
        case .slice(_, let range): return own + range.count
        case .strings(let list): return own * (1 + list.count) + list.byteCount
        case .array(let items), .map(let items), .set(let items), .pairs(let items), .keyed(let items):
            return items.reduce(own) { $0 + $1.weight }
        case .versioned(let two, _): return two.weight
        case .error(let error): return own + error.text.utf8.count
        }
    }
}

extension JSONWriter {
    /// `{"result":…}` or `{"error":"…"}`. Errors are never encoded, nor is an OK that is the whole result.
    mutating func result(_ reply: Reply, isBase64: Bool) {
        object { writer in
            switch reply {
            case .error(let error): writer.member("error", error.text)
            case .ok: writer.member("result", "OK")
            case .status, .line, .integer, .bytes, .text, .blob, .slice, .double, .null, .nullArray, .array, .map,
                .set, .pairs, .keyed, .strings, .verbatim, .versioned:
                writer.key("result")
                writer.write(reply, isBase64: isBase64)
            }
        }
    }

    /// Uses RESP2's types: a double becomes a string, and a map a flat array of keys and values.
    private mutating func write(_ reply: Reply, isBase64: Bool) {
        switch reply {
        case .ok: string("OK".utf8.span, isBase64: isBase64)
        case .status(let text): string(text.description.utf8.span, isBase64: isBase64)
        case .line(let text): string(text.utf8.span, isBase64: isBase64)
        case .integer(let number): integer(Int(number))
        case .bytes(let bytes): string(bytes.span, isBase64: isBase64)
        case .text(let text), .verbatim(let text): string(text.utf8.span, isBase64: isBase64)
        case .blob(let blob): string(blob.span, isBase64: isBase64)
        case .slice(let blob, let range): string(blob.span.extracting(range), isBase64: isBase64)
        case .double(let number): string(RESPNumberText.text(of: number).utf8.span, isBase64: isBase64)
        case .null, .nullArray: null()
        case .keyed(let items): write(.nesting(items), isBase64: isBase64)
        case .versioned(let two, _): write(two, isBase64: isBase64)
        case .strings(let list): write(list.unpacked, isBase64: isBase64)
        case .array(let items), .map(let items), .set(let items), .pairs(let items):
            array { writer in
                for item in items { writer.write(item, isBase64: isBase64) }
            }
        case .error(let error): string(error.text)
        }
    }

    /// Writes bytes as base64, or as text with U+FFFD in place of invalid UTF-8.
    mutating func string(_ bytes: Span<UInt8>, isBase64: Bool) {
        if isBase64 { string(base64Of: bytes) } else { string(utf8: bytes) }
    }
}
