/// An answer that is not tied to a connection. Used for forwarded requests, and for writes that are not yet safe to
/// acknowledge.
///
///     status 2 | length 4, fields | length 4, body
///
/// The fields are whole lines, without those that each delivery adds: date, request id, length and connection.
package struct CapturedAnswer: Hashable, Sendable {
    package let bytes: [UInt8]
    package let status: HTTPStatus
    private let fields: Range<Int>

    /// Returns nil unless the bytes are an answer that this server could have produced.
    package init?(_ bytes: [UInt8]) {
        func number(at start: Int, size: Int) -> Int {
            (0..<size).reduce(0) { $0 | Int(bytes[start + $1]) &<< (8 &* $1) }
        }
        guard bytes.count >= 10, let status = HTTPStatus(known: UInt16(number(at: 0, size: 2))) else { return nil }
        let end = 6 + number(at: 2, size: 4)
        guard end + 4 <= bytes.count, number(at: end, size: 4) == bytes.count - end - 4,
            end == 6 || (end >= 8 && bytes[end - 2] == 0x0D && bytes[end - 1] == 0x0A)
        else { return nil }
        self.bytes = bytes
        self.status = status
        fields = 6..<end
    }

    /// The value of a field, spelled as this server writes it.
    package func value(of name: String) -> [UInt8]? {
        let start = Array("\(name): ".utf8)
        let line = bytes[fields].split(separator: 0x0A).first { $0.starts(with: start) }
        return line.map { Array($0.dropFirst(start.count).dropLast()) }
    }

    fileprivate func write(to response: consuming HTTPResponse, extra: (borrowing HTTPResponse) -> Void) {
        response.output.append(bytes.span.extracting(fields))
        extra(response)
        guard !status.forbidsBody else { return response.finish() }
        response.finish(body: bytes.span.extracting((fields.upperBound + 4)...))
    }
}

package protocol AnswerReceiver: AnyObject {
    /// Takes the bytes of a `CapturedAnswer`. The exchange is open again.
    func captured(_ answer: [UInt8])
}

extension HTTPExchange {
    /// Sends the next answer to `receiver` instead of the client. Call it on the holder.
    package func capture(for receiver: any AnswerReceiver) {
        holder.assertInLoop()
        precondition(state == .open && detached == nil && !isCaptured, "only an open exchange can be captured")
        let buffer = holder.outputPool.acquireBuffer()
        buffer.append("ss....")
        detached = buffer
        answerReceiver = receiver
    }

    /// Whether the next answer goes to a receiver instead of the client.
    package var isCaptured: Bool { answerReceiver != nil }

    /// Reserves room for the body's length, as `capture` does for the status and the length of the fields.
    func endCapturedFields(in output: OutputBuffer) {
        capturedFieldsEnd = output.remaining
        output.append("....")
    }

    func handOver(to receiver: any AnswerReceiver) {
        guard let buffer = detached else { preconditionFailure("a captured answer without a buffer") }
        answerReceiver = nil
        detached = nil
        state = .open
        var bytes = buffer.contents
        holder.outputPool.recycle(buffer)
        func put(_ number: Int, at start: Int, size: Int) {
            var span = bytes.mutableSpan
            for index in 0..<size { span[start + index] = UInt8(truncatingIfNeeded: number &>> (8 &* index)) }
        }
        put(Int(status.code), at: 0, size: 2)
        put(capturedFieldsEnd - 6, at: 2, size: 4)
        put(bytes.count - capturedFieldsEnd - 4, at: capturedFieldsEnd, size: 4)
        receiver.captured(bytes)
    }

    /// Sends a captured answer. `extra` writes additional header fields. Call it on the holder.
    package func respond(_ answer: CapturedAnswer, extra: (borrowing HTTPResponse) -> Void = { _ in }) {
        answer.write(to: respond(answer.status), extra: extra)
    }

    /// Signals that the answer to a request without a connection is no longer wanted. Call it on the request's loop.
    package func withdraw() {
        precondition(connection == nil, "a request that has a client")
        noteClientLeaving()
    }

    /// Creates an exchange without a connection from a request head. Its answer must be captured. Call it on `loop`.
    ///
    /// Throws if the head is invalid or is followed by more bytes.
    package static func standalone(on loop: EventLoop, head bytes: Span<UInt8>) throws(HTTPError) -> HTTPExchange {
        loop.assertInLoop()
        let limits = HTTPLimits(
            headerMax: HTTPLimits.headerCeiling, fieldsMax: HTTPLimits.fieldsCeiling, uriMax: HTTPLimits.headerCeiling)
        var decoder = HTTPRequestDecoder(limits: limits)
        let exchange = HTTPExchange(loop: loop, head: HTTPRequestHead(), drainFlag: DrainFlag())
        let (event, consumed) = try decoder.next(bytes, into: exchange.head)
        guard event == .head, consumed == bytes.count, exchange.head.body == .none else { throw .readingsDiffer }
        exchange.state = .open
        let head = exchange.head
        exchange.id = loop.makeRequestID(given: head[.xRequestID])
        return exchange
    }
}
