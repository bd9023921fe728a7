import COpenSSL

// One connection's TLS as a state machine without a socket. The peer's bytes go in; plaintext and bytes for the peer
// come out. It does no I/O, so tests can connect two engines and split the stream anywhere.
//
// OpenSSL reaches its peer through a BIO. The usual one for this, BIO_s_mem, copies each byte once more and keeps its
// largest buffer for as long as the connection lives. The BIO of `TLSPipe` borrows the loop's read buffer and an output
// buffer for the duration of one call, so an idle engine holds only OpenSSL's own state. (Node.js has a BIO of its own
// for the same reason.)

/// One connection's TLS: handshake, plaintext, end.
@safe
package final class TLSEngine {
    package enum State: Equatable {
        case handshaking
        case established
        /// The peer has ended its stream by close_notify. This side may still send.
        case ended
        /// Nothing more can be read or sent. The alert for the peer, if there is one, is in the output.
        case failed(TLSError)
    }

    package private(set) var state = State.handshaking
    let context: TLSContext
    /// The protocol that a server requires through ALPN. If nil, it ignores the client's list.
    let applicationProtocol: TLSApplicationProtocol?
    let ssl: OpaquePointer
    let pipe = TLSPipe()
    /// The index of the secret to offer, and storage for its identity while OpenSSL copies it.
    let secretIndex: Int
    var offeredIdentity = unsafe UnsafeMutableBufferPointer<UInt8>(start: nil, count: 0)
    /// The name that the peer claims. It is unverified until the handshake completes.
    var claimedName: String?
    /// The number of the secret that is offered.
    var secretNumber: String?

    /// The number of records written with the current key.
    var recordsOfKey = 0

    /// A key of AES-GCM is good for 2^24.5 full records (RFC 8446 §5.5); it is replaced well before.
    static let recordsOfKeyMax = 1 << 23
    /// Bytes of plaintext in a full record (RFC 8446 §5.1).
    static let recordMax = 16 << 10

    /// `serverName`: the name that a client wants the server's certificate to have. `secret`: which of its secrets a
    /// peer offers, 0 being the newest.
    package init(
        _ context: TLSContext, applicationProtocol: TLSApplicationProtocol? = nil, serverName: String? = nil,
        secret: Int = 0
    ) {
        self.context = context
        self.applicationProtocol = applicationProtocol
        secretIndex = secret
        guard let ssl = unsafe SSL_new(context.pointer) else {
            preconditionFailure("SSL_new: \(OpenSSLErrors.takeReason())")
        }
        unsafe self.ssl = ssl
        unsafe tribe_ssl_set_owner(ssl, Unmanaged.passUnretained(self).toOpaque())
        let bio = unsafe pipe.makeBIO()
        // One BIO serves both directions. OpenSSL takes over its only reference.
        unsafe SSL_set_bio(ssl, bio, bio)
        switch context.role {
        case .server: unsafe SSL_set_accept_state(ssl)
        case .client: prepareClient(serverName: serverName)
        }
    }

    deinit {
        unsafe SSL_free(ssl)
        unsafe offeredIdentity.deallocate()
    }

    private func prepareClient(serverName: String?) {
        unsafe SSL_set_connect_state(ssl)
        if let serverName {
            OpenSSLErrors.must(unsafe tribe_ssl_set_server_name(ssl, serverName), "SSL_set_tlsext_host_name")
            OpenSSLErrors.must(unsafe SSL_set1_host(ssl, serverName), "SSL_set1_host")
        }
        if let list = applicationProtocol?.list {
            // Unlike the other functions here, this one returns 0 on success.
            precondition(unsafe SSL_set_alpn_protos(ssl, list, UInt32(list.count)) == 0, "SSL_set_alpn_protos")
        }
    }

    /// The engine that owns `ssl`, for use in OpenSSL callbacks.
    static func of(_ ssl: OpaquePointer?) -> TLSEngine {
        unsafe Unmanaged<TLSEngine>.fromOpaque(tribe_ssl_owner(ssl)!).takeUnretainedValue()
    }
}

// MARK: - Negotiated parameters

extension TLSEngine {
    /// `TLSv1.3`
    package var version: String { unsafe String(cString: SSL_get_version(ssl)) }

    /// `TLS_AES_128_GCM_SHA256`
    package var cipher: String { unsafe String(cString: SSL_CIPHER_get_name(SSL_get_current_cipher(ssl))) }

    /// Whether the handshake resumed a session or used a peer secret.
    package var isResumed: Bool { unsafe SSL_session_reused(ssl) == 1 }

    /// The protocol negotiated through ALPN.
    package var agreedProtocol: TLSApplicationProtocol? {
        var start: UnsafePointer<UInt8>?
        var count: UInt32 = 0
        unsafe SSL_get0_alpn_selected(ssl, &start, &count)
        guard let start = unsafe start else { return nil }
        let name = unsafe Span(_unsafeStart: start, count: Int(count))
        return TLSApplicationProtocol(rawValue: String(decoding: Array(span: name), as: UTF8.self))
    }

    /// The peer's proven identity. Nil during the handshake and after a failure.
    package var peerProof: TLSPeerProof? {
        switch state {
        case .established, .ended: secretNumber.map { TLSPeerProof(name: claimedName, secretNumber: $0) }
        case .handshaking, .failed: nil
        }
    }
}

// MARK: - Handshake and input

extension TLSEngine {
    /// Starts the handshake. Only the client calls this.
    package func start(into output: OutputBuffer) {
        pipe.write(into: output) { shakeHands() }
    }

    /// Processes bytes from the peer and updates `state`. `deliver` gets the plaintext, in pieces as large as `scratch`
    /// allows. Handshake messages and alerts are appended to `output`.
    package func receive(
        _ bytes: Span<UInt8>, into output: OutputBuffer, scratch: TLSScratch, deliver: (Span<UInt8>) -> Void
    ) {
        pipe.read(from: bytes) {
            if state == .handshaking { pipe.write(into: output) { shakeHands() } }
            while state == .established {
                let count = pipe.write(into: output) { unsafe decrypt(into: scratch.plaintext) }
                guard count > 0 else { break }
                deliver(unsafe Span(_unsafeElements: scratch.plaintext).extracting(first: count))
            }
        }
    }

    /// Whether bytes from the peer have yet to be delivered.
    var hasUnreadInput: Bool { unsafe !pipe.isDry || SSL_has_pending(ssl) == 1 }

    private func shakeHands() {
        ERR_clear_error()
        let status = unsafe SSL_do_handshake(ssl)
        guard status == 1 else { return handleFailure(status) }
        switch context.proof {
        case .secrets where !isResumed:
            // Should be unreachable: the server has no certificate, and the client would not trust one.
            state = .failed(.connection(reason: "the peer did not prove that it knows a secret"))
        case .secrets, .certificate, .trust:
            state = .established
        }
    }

    /// Decrypts the available plaintext into `target`, and returns its length.
    private func decrypt(into target: UnsafeMutableBufferPointer<UInt8>) -> Int {
        var filled = 0
        while target.count - filled >= Self.recordMax {
            ERR_clear_error()
            let count = unsafe SSL_read(ssl, target.baseAddress! + filled, Int32(target.count - filled))
            guard count > 0 else {
                handleFailure(count)
                break
            }
            filled += Int(count)
            // Avoids an empty read, for which OpenSSL would allocate and free a buffer.
            if pipe.isDry, unsafe SSL_pending(ssl) == 0 { break }
        }
        return filled
    }

    /// Updates `state` after an OpenSSL call that did not succeed.
    func handleFailure(_ status: Int32) {
        switch unsafe SSL_get_error(ssl, status) {
        case SSL_ERROR_WANT_READ:
            break
        case SSL_ERROR_ZERO_RETURN:
            state = .ended
        default:
            state = .failed(.connection(reason: reason()))
        }
    }

    private func reason() -> String {
        let verdict = unsafe SSL_get_verify_result(ssl)
        let reason = OpenSSLErrors.takeReason()
        guard verdict != Int(X509_V_OK) else { return reason }
        return unsafe "\(reason): \(String(cString: X509_verify_cert_error_string(verdict)))"
    }
}

/// Scratch buffers shared by the engines of one loop. An engine uses them only during a call.
@safe
package final class TLSScratch {
    /// Plaintext on its way to a handler.
    let plaintext: UnsafeMutableBufferPointer<UInt8>
    /// Small pieces on their way into one record.
    let record: UnsafeMutableRawBufferPointer

    private static let plaintextCount = 64 << 10

    package init() {
        unsafe plaintext = .allocate(capacity: Self.plaintextCount)
        unsafe record = .allocate(byteCount: TLSEngine.recordMax, alignment: 16)
    }

    deinit {
        unsafe plaintext.deallocate()
        unsafe record.deallocate()
    }
}
