import COpenSSL

extension TLSEngine {
    /// Encrypts up to `max` unsent bytes of `plain` into records that are as full as possible, and appends them to
    /// `output`. Returns the number of bytes encrypted, which the caller must mark as sent.
    package func seal(_ plain: OutputBuffer, max: Int, into output: OutputBuffer, scratch: TLSScratch) -> Int {
        guard state == .established || state == .ended else { return 0 }
        return pipe.write(into: output) {
            unsafe plain.withPieces(bytesMax: max) { pieces in unsafe seal(pieces, record: scratch.record) }
        }
    }

    /// `record` is scratch space for combining small pieces into one record.
    private func seal(
        _ pieces: UnsafeBufferPointer<UnsafeRawBufferPointer>, record: UnsafeMutableRawBufferPointer
    ) -> Int {
        if pieces.count == 1 {
            return unsafe encrypt(pieces[0]) ? pieces[0].count : 0
        }
        var sealed = 0
        var waiting = 0
        for index in pieces.indices {
            var rest = unsafe pieces[index][...]
            while unsafe !rest.isEmpty {
                let part: Slice<UnsafeRawBufferPointer>
                if waiting == 0, unsafe rest.count >= Self.recordMax {
                    unsafe part = rest.prefix(rest.count / Self.recordMax * Self.recordMax)
                    guard unsafe encrypt(UnsafeRawBufferPointer(rebasing: part)) else { return sealed }
                    unsafe sealed += part.count
                } else {
                    unsafe part = rest.prefix(Self.recordMax - waiting)
                    unsafe UnsafeMutableRawBufferPointer(rebasing: record[waiting...]).copyBytes(from: part)
                    unsafe waiting += part.count
                    if waiting == Self.recordMax {
                        guard unsafe encrypt(UnsafeRawBufferPointer(record)) else { return sealed }
                        sealed += waiting
                        waiting = 0
                    }
                }
                unsafe rest = rest.dropFirst(part.count)
            }
        }
        guard waiting > 0, unsafe encrypt(UnsafeRawBufferPointer(rebasing: record[..<waiting])) else { return sealed }
        return sealed + waiting
    }

    /// Returns false if nothing was written. The BIO accepts everything, so there are no partial writes.
    private func encrypt(_ bytes: UnsafeRawBufferPointer) -> Bool {
        if recordsOfKey >= Self.recordsOfKeyMax { replaceKey() }
        ERR_clear_error()
        let status = unsafe SSL_write(ssl, bytes.baseAddress, Int32(bytes.count))
        guard status > 0 else {
            handleFailure(status)
            return false
        }
        recordsOfKey += (bytes.count + Self.recordMax - 1) / Self.recordMax
        return true
    }

    /// Requests a key update for the next write (TLS 1.3 only). OpenSSL refuses while a message from the peer is partly
    /// received, in which case a later write tries again.
    private func replaceKey() {
        ERR_clear_error()
        if unsafe SSL_key_update(ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1 { recordsOfKey = 0 }
    }

    /// Ends this side's stream by appending close_notify, unless the handshake is incomplete or TLS has failed.
    package func close(into output: OutputBuffer) {
        switch state {
        case .handshaking, .failed: return
        case .established, .ended: break
        }
        pipe.write(into: output) {
            ERR_clear_error()
            _ = unsafe SSL_shutdown(ssl)
        }
    }
}
