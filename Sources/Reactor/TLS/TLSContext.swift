import COpenSSL

/// The TLS configuration shared by a port's connections, or by peer links: versions, ciphers and authentication.
///
/// A context is immutable, and each connection retains the one that it started with. A new certificate or ticket key
/// creates a new context, which the loops use for new connections. So no locks are needed, and no handshake sees a
/// partial change. There are three kinds:
///
/// - `load`: a server with a certificate, from PEM files.
/// - `client`: a client that checks a server's certificate.
/// - `peer`: both ends of a link between nodes, which authenticate with a secret and have no certificates.
@safe
package final class TLSContext: @unchecked Sendable {
    // Immutable after `init`, and OpenSSL's reference counting of the SSL_CTX is atomic.

    /// How the two sides authenticate.
    enum Proof {
        case certificate(TLSCertificate, TLSTicketKeys)
        case trust
        case secrets(TLSSecrets)
    }

    /// An SSL_CTX.
    let pointer: OpaquePointer
    package let role: TLSRole
    let proof: Proof

    /// Takes over one reference to `pointer`.
    private init(pointer: OpaquePointer, role: TLSRole, proof: Proof) {
        unsafe self.pointer = pointer
        self.role = role
        self.proof = proof
    }

    deinit {
        unsafe SSL_CTX_free(pointer)
    }

    /// Only ciphers with forward secrecy and authenticated encryption. All TLS 1.3 ciphers have both.
    private static let ciphers = "ECDHE+AESGCM:ECDHE+CHACHA20"
    private static let suites = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
    /// Only the SHA-256 suites, because the peers' pre-shared keys are bound to that digest.
    private static let peerSuites = "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256"
    private static let groups = "X25519:P-256:P-384"

    private static func make(_ role: TLSRole, minVersion: TLSVersion, suites: String) -> OpaquePointer {
        let method = unsafe role == .server ? TLS_server_method() : TLS_client_method()
        guard let pointer = unsafe SSL_CTX_new(method) else {
            preconditionFailure("SSL_CTX_new: \(OpenSSLErrors.takeReason())")
        }
        unsafe tribe_context_set_policy(pointer)
        OpenSSLErrors.must(unsafe tribe_context_set_versions(pointer, minVersion.number), "set versions")
        OpenSSLErrors.must(unsafe SSL_CTX_set_cipher_list(pointer, ciphers), "SSL_CTX_set_cipher_list")
        OpenSSLErrors.must(unsafe SSL_CTX_set_ciphersuites(pointer, suites), "SSL_CTX_set_ciphersuites")
        OpenSSLErrors.must(unsafe tribe_context_set_groups(pointer, groups), "SSL_CTX_set1_groups_list")
        return unsafe pointer
    }
}

package enum TLSRole: Sendable {
    case server
    case client
}

/// The minimum TLS version. TLS 1.0 and 1.1 must not be used (RFC 8996).
package enum TLSVersion: String, CaseIterable, Sendable {
    case tls12 = "1.2"
    case tls13 = "1.3"

    var number: Int32 {
        switch self {
        case .tls12: TLS1_2_VERSION
        case .tls13: TLS1_3_VERSION
        }
    }
}

/// An application protocol, by its ALPN name (RFC 7301).
package enum TLSApplicationProtocol: String, Sendable {
    case http1 = "http/1.1"
}

// MARK: - Servers with a certificate

extension TLSContext {
    /// Creates a server context with fresh session ticket keys. Throws if the files are invalid. Blocks on file reads,
    /// so do not call it on a loop.
    package static func load(_ files: TLSCertificateFiles, minVersion: TLSVersion) throws(TLSError) -> TLSContext {
        let pointer = unsafe make(.server, minVersion: minVersion, suites: suites)
        do {
            let certificate = unsafe try files.load(into: pointer)
            unsafe allowTickets(pointer)
            unsafe chooseProtocol(pointer)
            return unsafe TLSContext(pointer: pointer, role: .server, proof: .certificate(certificate, TLSTicketKeys()))
        } catch {
            unsafe SSL_CTX_free(pointer)
            throw error
        }
    }

    /// Returns a copy with other session ticket keys. A context that replaces another should take over its keys, so
    /// that clients can resume their sessions.
    package func with(_ ticketKeys: TLSTicketKeys) -> TLSContext {
        guard let certificate else { preconditionFailure("only servers with a certificate give tickets") }
        OpenSSLErrors.must(unsafe SSL_CTX_up_ref(pointer), "SSL_CTX_up_ref")
        return unsafe TLSContext(pointer: pointer, role: role, proof: .certificate(certificate, ticketKeys))
    }

    /// Nil unless this is a server context with a certificate.
    package var certificate: TLSCertificate? {
        if case .certificate(let certificate, _) = proof { certificate } else { nil }
    }

    package var ticketKeys: TLSTicketKeys? {
        if case .certificate(_, let ticketKeys) = proof { ticketKeys } else { nil }
    }

    private static func allowTickets(_ pointer: OpaquePointer) {
        unsafe SSL_CTX_set_timeout(pointer, TLSTicketKeys.lifetime)
        unsafe tribe_context_set_one_ticket(pointer)
        // A session is valid only in the application that issued it.
        let name = Array("tribe".utf8)
        OpenSSLErrors.must(
            unsafe SSL_CTX_set_session_id_context(pointer, name, UInt32(name.count)), "SSL_CTX_set_session_id_context")
        let status = unsafe SSL_CTX_set_tlsext_ticket_key_evp_cb(pointer) { ssl, name, iv, cipher, mac, seals in
            let keys = unsafe TLSEngine.of(ssl).context.ticketKeys!
            if seals == 1 { return unsafe keys.seal(name: name!, iv: iv!, cipher: cipher!, mac: mac!) }
            // RFC 8446 §C.4: a reused ticket lets an observer link two connections to one client.
            let isForOneUse = unsafe SSL_version(ssl) == TLS1_3_VERSION
            return unsafe keys.open(name: name!, iv: iv!, cipher: cipher!, mac: mac!, isForOneUse: isForOneUse)
        }
        OpenSSLErrors.must(status, "SSL_CTX_set_tlsext_ticket_key_evp_cb")
    }

    private static func chooseProtocol(_ pointer: OpaquePointer) {
        unsafe SSL_CTX_set_alpn_select_cb(
            pointer,
            { ssl, chosen, chosenCount, offered, offeredCount, _ in
                guard let wanted = unsafe TLSEngine.of(ssl).applicationProtocol else { return SSL_TLSEXT_ERR_NOACK }
                let list = unsafe UnsafeBufferPointer(start: offered, count: Int(offeredCount))
                guard let index = unsafe wanted.offset(in: list) else { return SSL_TLSEXT_ERR_ALERT_FATAL }
                unsafe chosen!.pointee = unsafe offered! + index
                unsafe chosenCount!.pointee = UInt8(wanted.rawValue.utf8.count)
                return SSL_TLSEXT_ERR_OK
            }, nil)
    }
}

extension TLSApplicationProtocol {
    /// The offset of this name in a client's ALPN list, in which each name follows a length byte.
    fileprivate func offset(in list: UnsafeBufferPointer<UInt8>) -> Int? {
        var index = 0
        while index < list.count {
            let count = unsafe Int(list[index])
            guard index + 1 + count <= list.count else { return nil }
            if unsafe list[(index + 1)..<(index + 1 + count)].elementsEqual(rawValue.utf8) { return index + 1 }
            index += 1 + count
        }
        return nil
    }

    /// An ALPN list that offers only this protocol.
    var list: [UInt8] { [UInt8(rawValue.utf8.count)] + rawValue.utf8 }
}

// MARK: - Clients and peers

extension TLSContext {
    /// A client's context, which checks certificates against those in the PEM file `trusted`, or against the system's.
    package static func client(trusting trusted: String? = nil, minVersion: TLSVersion) throws(TLSError) -> TLSContext {
        let pointer = unsafe make(.client, minVersion: minVersion, suites: suites)
        unsafe SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER, nil)
        let status: Int32
        if let trusted {
            status = unsafe SSL_CTX_load_verify_locations(pointer, trusted, nil)
        } else {
            status = unsafe SSL_CTX_set_default_verify_paths(pointer)
        }
        guard status == 1 else {
            unsafe SSL_CTX_free(pointer)
            throw .file(trusted ?? "the system's certificates", reason: OpenSSLErrors.takeReason())
        }
        return unsafe TLSContext(pointer: pointer, role: .client, proof: .trust)
    }

    /// A client's context that accepts any certificate for any name.
    package static func uncheckedClient(minVersion: TLSVersion) -> TLSContext {
        unsafe TLSContext(pointer: make(.client, minVersion: minVersion, suites: suites), role: .client, proof: .trust)
    }

    /// A context for one end of a peer link. It requires TLS 1.3, the only version in which a pre-shared key is more
    /// than a shared password.
    package static func peer(_ role: TLSRole, _ secrets: TLSSecrets) -> TLSContext {
        let pointer = unsafe make(role, minVersion: .tls13, suites: peerSuites)
        unsafe tribe_context_set_no_tickets(pointer)
        switch role {
        case .server:
            unsafe SSL_CTX_set_psk_find_session_callback(pointer) { ssl, identity, count, session in
                let offered = unsafe Span(_unsafeStart: identity!, count: count)
                unsafe session!.pointee = unsafe TLSEngine.of(ssl).findSession(offered)
                // An unknown identity is not an error here. The handshake fails later, for lack of a certificate.
                return 1
            }
        case .client:
            // Peers have no certificates, so verify against an empty trust store to reject any that is shown.
            unsafe SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER, nil)
            unsafe SSL_CTX_set_psk_use_session_callback(pointer) { ssl, _, identity, count, session in
                let offer = unsafe TLSEngine.of(ssl).offerSession()
                unsafe identity!.pointee = UnsafePointer(offer.identity.baseAddress)
                unsafe count!.pointee = offer.identity.count
                unsafe session!.pointee = offer.session
                return 1
            }
        }
        return unsafe TLSContext(pointer: pointer, role: role, proof: .secrets(secrets))
    }
}
