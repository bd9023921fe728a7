import COpenSSL

/// The keys of session tickets, newest first: the first seals new tickets, the others open older ones.
///
/// The value is immutable. Successive contexts share it, so clients can resume sessions after a certificate change. A
/// rotation creates a new value for the next context. A key is dropped after `keysMax` rotations, and its tickets can
/// then no longer be opened.
package struct TLSTicketKeys: Sendable {
    /// Each key has 16 bytes of name, 32 for AES-256, 32 for HMAC-SHA-256.
    private let keys: [[UInt8]]

    static let nameCount = 16
    static let ivCount = 16
    private static let keyCount = 80
    /// How long a ticket is valid, in seconds.
    static let lifetime = 24 * 3_600
    /// The key rotation interval. With three keys, a key is kept for two intervals after it stops sealing, so no ticket
    /// outlives its key.
    package static let rotationTime = Interval.hours(12)
    private static let keysMax = 3

    package init() {
        keys = [Self.makeKey()]
    }

    private init(keys: [[UInt8]]) {
        self.keys = keys
    }

    /// Returns a copy with a new first key, dropping the oldest if there are too many.
    package func rotated() -> TLSTicketKeys {
        TLSTicketKeys(keys: [Self.makeKey()] + keys.prefix(Self.keysMax - 1))
    }

    private static func makeKey() -> [UInt8] {
        unsafe [UInt8](unsafeUninitializedCapacity: keyCount) { buffer, count in
            OpenSSLErrors.must(unsafe RAND_priv_bytes(buffer.baseAddress, Int32(keyCount)), "RAND_priv_bytes")
            count = keyCount
        }
    }
}

// MARK: - OpenSSL's ticket callback

extension TLSTicketKeys {
    /// The callback's return values (SSL_CTX_set_tlsext_ticket_key_evp_cb).
    private enum Answer {
        static let failed: Int32 = -1
        static let unknown: Int32 = 0
        static let known: Int32 = 1
        static let knownAndReplaced: Int32 = 2
    }

    /// Writes the key's name and sets up the two contexts to seal a ticket.
    func seal(
        name: UnsafeMutablePointer<UInt8>, iv: UnsafeMutablePointer<UInt8>, cipher: OpaquePointer, mac: OpaquePointer
    ) -> Int32 {
        guard unsafe RAND_bytes(iv, Int32(Self.ivCount)) == 1 else { return Answer.failed }
        unsafe name.update(from: keys[0], count: Self.nameCount)
        return unsafe begin(keys[0], iv: iv, cipher: cipher, mac: mac, seals: true) ? Answer.known : Answer.failed
    }

    /// Finds the key by its name and sets up the two contexts to open a ticket. With `isForOneUse`, the client always
    /// gets a new ticket, because it should not reuse this one.
    func open(
        name: UnsafePointer<UInt8>, iv: UnsafePointer<UInt8>, cipher: OpaquePointer, mac: OpaquePointer,
        isForOneUse: Bool
    ) -> Int32 {
        let index = keys.firstIndex { key in
            unsafe key.withUnsafeBytes { unsafe CRYPTO_memcmp($0.baseAddress, name, Self.nameCount) == 0 }
        }
        guard let index else { return Answer.unknown }
        guard unsafe begin(keys[index], iv: iv, cipher: cipher, mac: mac, seals: false) else { return Answer.failed }
        return index == 0 && !isForOneUse ? Answer.known : Answer.knownAndReplaced
    }

    private func begin(
        _ key: [UInt8], iv: UnsafePointer<UInt8>, cipher: OpaquePointer, mac: OpaquePointer, seals: Bool
    ) -> Bool {
        var halves = Array(key[Self.nameCount...])
        return unsafe tribe_ticket_begin(cipher, mac, &halves, iv, seals ? 1 : 0) == 1
    }
}
