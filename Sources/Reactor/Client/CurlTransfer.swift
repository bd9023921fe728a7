import CCURL

/// One libcurl request: its handle, the memory that the handle points to, and the response so far.
@safe
final class CurlTransfer {
    let handle: UnsafeMutableRawPointer
    private let request: HTTPTransfer.Request
    private let receiver: TransferReceiver
    private var fields: UnsafeMutablePointer<curl_slist>?

    init(_ request: HTTPTransfer.Request, sink: HTTPTransfer.Sink? = nil) throws(HTTPTransfer.Failure) {
        for (name, value) in request.headers where value.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F }) {
            throw .malformedField(name)
        }
        guard let handle = unsafe curl_easy_init() else { throw .noAnswer("libcurl has no memory") }
        unsafe self.handle = handle
        self.request = request
        receiver = TransferReceiver(request, sink: sink)
        // Without the empty `Expect`, libcurl waits for 100 Continue before it sends a body over 1 MiB.
        for (name, value) in request.headers + [("Expect", "")] {
            unsafe fields = curl_slist_append(fields, value.isEmpty ? "\(name):" : "\(name): \(value)")
        }
        setOptions()
        receive()
        limitRepeats()
        if request.objection != nil { guardSockets() }
    }

    deinit {
        unsafe curl_easy_cleanup(handle)
        unsafe curl_slist_free_all(fields)
    }

    /// Returns the response after libcurl has finished the request with `code`.
    func response(_ code: CURLcode) throws(HTTPTransfer.Failure) -> HTTPTransfer.Response {
        if receiver.response.isCut, !request.cutsLongBody { throw .bodyTooLarge(max: request.bodyMax) }
        if code != CURLE_OK, request.cutsLongBody, receiver.hasHead { receiver.response.isCut = true }
        guard code == CURLE_OK || receiver.response.isCut else {
            if let reason = receiver.refusal, !receiver.hasDialled { throw .forbidden("\(request.name): \(reason)") }
            let words = unsafe String(cString: curl_easy_strerror(code))
            switch code {
            case CURLE_UNSUPPORTED_PROTOCOL where HTTPURL(request.url) != nil:
                throw .malformedURL("\(request.name): this is not an HTTP port")
            case CURLE_URL_MALFORMAT, CURLE_UNSUPPORTED_PROTOCOL: throw .malformedURL("\(request.name): \(words)")
            case CURLE_ABORTED_BY_CALLBACK: throw .noAnswer("\(request.name): the connection closed without a response")
            default: throw .noAnswer("\(request.name): \(words)")
            }
        }
        var status = 0
        unsafe tribe_curl_get_long(handle, CURLINFO_RESPONSE_CODE, &status)
        receiver.response.status = status
        return receiver.response
    }

    private func setOptions() {
        unsafe tribe_curl_set_text(handle, CURLOPT_URL, request.url)
        unsafe tribe_curl_set_text(handle, CURLOPT_PROTOCOLS_STR, "http,https")
        unsafe tribe_curl_set_text(handle, CURLOPT_PROXY, "")
        unsafe tribe_curl_set_long(handle, CURLOPT_NOSIGNAL, 1)
        // Do not wait for a pending DNS lookup during cleanup.
        unsafe tribe_curl_set_long(handle, CURLOPT_QUICK_EXIT, 1)
        unsafe tribe_curl_set_long(handle, CURLOPT_PATH_AS_IS, 1)
        if receiver.sink == nil {
            unsafe tribe_curl_set_long(handle, CURLOPT_TIMEOUT_MS, request.timeout)
        } else {
            unsafe tribe_curl_set_long(handle, CURLOPT_CONNECTTIMEOUT_MS, request.timeout)
            unsafe tribe_curl_set_long(handle, CURLOPT_LOW_SPEED_LIMIT, 1)
            unsafe tribe_curl_set_long(handle, CURLOPT_LOW_SPEED_TIME, request.timeout / 1_000 + 1)
        }
        // Some firewalls refuse a request without one. A field of the request replaces it.
        unsafe tribe_curl_set_text(handle, CURLOPT_USERAGENT, "Tribe")
        unsafe tribe_curl_set_list(handle, CURLOPT_HTTPHEADER, fields)
        if let file = request.certificatesFile ?? SystemCertificates.file {
            unsafe tribe_curl_set_text(handle, CURLOPT_CAINFO, file)
            // libcurl caches the parsed certificates only if no folder is set: 4 ms per connection instead of 32.
            unsafe tribe_curl_set_text(handle, CURLOPT_CAPATH, nil)
        }
        if let folder = SystemCertificates.folder { unsafe tribe_curl_set_text(handle, CURLOPT_CAPATH, folder) }
        if !request.checksCertificate {
            unsafe tribe_curl_set_long(handle, CURLOPT_SSL_VERIFYPEER, 0)
            unsafe tribe_curl_set_long(handle, CURLOPT_SSL_VERIFYHOST, 0)
        }
        if let body = request.body {
            unsafe body.withUnsafeBytes { bytes in
                _ = unsafe tribe_curl_set_body(handle, bytes.baseAddress ?? UnsafeRawPointer(handle), bytes.count)
            }
        }
        if request.method == "HEAD" { unsafe tribe_curl_set_long(handle, CURLOPT_NOBODY, 1) }
        unsafe tribe_curl_set_text(handle, CURLOPT_CUSTOMREQUEST, request.method)
    }

    /// When a reused connection closes without an answer, libcurl sends the request again, up to five times.
    private func limitRepeats() {
        unsafe tribe_curl_set_gate(
            handle,
            { context, _, _, _, _ in
                guard let context = unsafe context,
                    unsafe Unmanaged<TransferReceiver>.fromOpaque(context).takeUnretainedValue().maySend()
                else { return CURL_PREREQFUNC_ABORT }
                return CURL_PREREQFUNC_OK
            }, unsafe Unmanaged.passUnretained(receiver).toOpaque())
    }

    /// Makes libcurl check the exact address of each connection before it dials.
    private func guardSockets() {
        // Use one connection per call, so that a hung call blocks no others.
        unsafe tribe_curl_set_long(handle, CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1)
        // A reused connection is not checked again, so limit its lifetime.
        unsafe tribe_curl_set_long(handle, CURLOPT_MAXLIFETIME_CONN, 300)
        unsafe tribe_curl_set_opener(
            handle,
            { context, _, target in
                guard let context = unsafe context, let target = unsafe target,
                    let address = unsafe SocketAddress(
                        raw: tribe_curl_address(target), count: Int(target.pointee.addrlen)),
                    unsafe Unmanaged<TransferReceiver>.fromOpaque(context).takeUnretainedValue().mayDial(address)
                else { return CURL_SOCKET_BAD }
                return address.openSocket()
            }, unsafe Unmanaged.passUnretained(receiver).toOpaque())
    }

    /// Makes libcurl pass the response to `receiver`, which lives as long as the handle.
    private func receive() {
        let context = unsafe Unmanaged.passUnretained(receiver).toOpaque()
        unsafe tribe_curl_set_sink(
            handle, CURLOPT_WRITEFUNCTION, CURLOPT_WRITEDATA,
            { bytes, _, count, context in
                guard let bytes = unsafe bytes, let context = unsafe context else { return 0 }
                let receiver = unsafe Unmanaged<TransferReceiver>.fromOpaque(context).takeUnretainedValue()
                let buffer = unsafe UnsafeRawBufferPointer(start: bytes, count: count)
                return unsafe receiver.receive(body: buffer) ? count : 0
            }, context)
        unsafe tribe_curl_set_sink(
            handle, CURLOPT_HEADERFUNCTION, CURLOPT_HEADERDATA,
            { bytes, _, count, context in
                guard let bytes = unsafe bytes, let context = unsafe context else { return 0 }
                let receiver = unsafe Unmanaged<TransferReceiver>.fromOpaque(context).takeUnretainedValue()
                let line = unsafe UnsafeRawBufferPointer(start: bytes, count: count)
                return unsafe receiver.receive(headerLine: String(decoding: line, as: UTF8.self)) ? count : 0
            }, context)
    }
}

/// Collects the response from libcurl's callbacks.
private final class TransferReceiver {
    var response = HTTPTransfer.Response()
    /// Why an address of the host was not dialled.
    private(set) var refusal: String?
    private(set) var hasDialled = false
    private let bodyMax: Int
    private let objection: ((SocketAddress) -> String?)?
    let sink: HTTPTransfer.Sink?
    /// The head of the final response is complete.
    private(set) var hasHead = false
    private var headerBytes = 0
    private var sendCount = 0

    /// Allows one retry, for a connection that went stale.
    private static let sendsMax = 2
    /// Bytes of all header lines, interim answers included.
    private static let headerBytesMax = 256 << 10

    init(_ request: HTTPTransfer.Request, sink: HTTPTransfer.Sink?) {
        bodyMax = request.bodyMax
        objection = request.objection
        self.sink = sink
    }

    func maySend() -> Bool {
        sendCount += 1
        return sendCount <= Self.sendsMax
    }

    func mayDial(_ address: SocketAddress) -> Bool {
        let reason = objection?(address)
        refusal = refusal ?? reason
        hasDialled = hasDialled || reason == nil
        return reason == nil
    }

    /// Returns false to abort, if the body exceeds the limit or the sink rejects it.
    func receive(body bytes: UnsafeRawBufferPointer) -> Bool {
        if response.status == 200, let sink {
            let piece = unsafe [UInt8](bytes)
            return sink(piece.span)
        }
        let room = bodyMax - response.body.count
        unsafe response.body.append(contentsOf: bytes.prefix(room))
        response.isCut = bytes.count > room
        return !response.isCut
    }

    /// A status line discards the headers of any interim response. Returns false if the headers exceed the limit.
    func receive(headerLine line: String) -> Bool {
        headerBytes += line.utf8.count
        guard headerBytes <= Self.headerBytesMax else { return false }
        let line = line.filter { !$0.isNewline }
        if line.hasPrefix("HTTP/") {
            response.headers = []
            response.status = line.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 0
        }
        if line.isEmpty { hasHead = response.status >= 200 }
        guard let colon = line.firstIndex(of: ":") else { return true }
        let value = line[line.index(after: colon)...]
        response.headers.append((String(line[..<colon]), String(value.drop { $0 == " " })))
        return true
    }
}
