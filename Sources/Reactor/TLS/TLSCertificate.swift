import CLibuv
import COpenSSL
import Glibc

/// The details of a loaded certificate.
package struct TLSCertificate: Sendable {
    /// `CN=db.example, O=Example`
    package let subject: String
    /// The expiry time, in milliseconds since 1970.
    package let expiresAt: Int64
    /// Milliseconds from the start of its validity to its expiry.
    package let lifetime: Int64
    /// The DNS names that the certificate covers. Some may begin with `*.`.
    package let hostNames: [String]

    /// In bytes. Enough for several hundred names.
    static let hostNamesMax = 64 << 10
}

/// The PEM files of a server's certificate chain (leaf first) and private key.
package struct TLSCertificateFiles: Sendable, Equatable {
    package let certificate: String
    package let key: String

    package init(certificate: String, key: String) {
        self.certificate = certificate
        self.key = key
    }

    /// Loads both files into an SSL_CTX. The key must match the certificate.
    func load(into context: OpaquePointer) throws(TLSError) -> TLSCertificate {
        ERR_clear_error()
        do throws(HostFile.Failure) {
            try HostFile.check(certificate, .regular)
            try HostFile.check(key, [.regular, .restricted])
        } catch {
            throw .file(error.path, reason: error.reason)
        }
        // Without this callback, OpenSSL would prompt for a passphrase on the terminal.
        unsafe SSL_CTX_set_default_passwd_cb(context) { _, _, _, _ in -1 }
        guard unsafe SSL_CTX_use_certificate_chain_file(context, certificate) == 1 else {
            throw .file(certificate, reason: "no certificate in PEM: \(OpenSSLErrors.takeReason())")
        }
        guard unsafe SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) == 1 else {
            throw keyError()
        }
        guard unsafe SSL_CTX_check_private_key(context) == 1 else {
            ERR_clear_error()
            throw .mismatch(certificate: certificate, key: key)
        }
        return unsafe Self.describe(SSL_CTX_get0_certificate(context)!)
    }

    private func keyError() -> TLSError {
        let reason = OpenSSLErrors.takeReason()
        // The certificate is already loaded, so OpenSSL checks for a mismatch while it loads the key.
        if Self.mismatches.contains(reason) { return .mismatch(certificate: certificate, key: key) }
        if reason == Self.noPassphrase {
            return .file(key, reason: "the key is encrypted, and a server cannot prompt for its passphrase")
        }
        return .file(key, reason: "no private key in PEM: \(reason)")
    }

    /// OpenSSL's error when the passphrase callback refuses.
    private static let noPassphrase = "interrupted or cancelled"
    private static let mismatches = ["key values mismatch", "key type mismatch"]

    private static func hostNames(of certificate: OpaquePointer) -> [String] {
        var names = [CChar](repeating: 0, count: TLSCertificate.hostNamesMax)
        let count = unsafe tribe_certificate_host_names(certificate, &names, names.count)
        return names.prefix(count).split(separator: 0).map { name in
            String(decoding: name.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        }
    }

    private static func describe(_ certificate: OpaquePointer) -> TLSCertificate {
        var time = unsafe tm()
        let isRead = unsafe ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) == 1
        let expiresAt = isRead ? Int64(unsafe timegm(&time)) * 1_000 : 0
        let hasStart = unsafe ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &time) == 1
        let startsAt = hasStart ? Int64(unsafe timegm(&time)) * 1_000 : 0
        guard let memory = unsafe BIO_new(BIO_s_mem()) else {
            preconditionFailure("BIO_new: \(OpenSSLErrors.takeReason())")
        }
        defer { unsafe BIO_free(memory) }
        unsafe X509_NAME_print_ex(memory, X509_get_subject_name(certificate), 0, tribe_name_flags)
        var text = [UInt8](repeating: 0, count: 1_024)
        let count = unsafe BIO_read(memory, &text, Int32(text.count))
        return unsafe TLSCertificate(
            subject: String(decoding: text.prefix(Int(max(count, 0))), as: UTF8.self), expiresAt: expiresAt,
            lifetime: max(0, expiresAt - startsAt), hostNames: hostNames(of: certificate))
    }
}
