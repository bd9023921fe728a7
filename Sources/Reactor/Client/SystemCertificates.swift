/// Finds the certificates that this machine trusts. libcurl knows only the path of the distribution that built it.
enum SystemCertificates {
    /// Debian and Arch, Fedora and Red Hat (two versions), openSUSE, Alpine.
    private static let bundles = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
    ]

    /// If nil, libcurl uses its default.
    static let file = file(named: HostProcess.environment("SSL_CERT_FILE")) { HostFile.status(of: $0) != nil }
    static let folder = HostProcess.environment("SSL_CERT_DIR").flatMap { $0.isEmpty ? nil : $0 }

    /// A named file counts even if it is missing: requests then fail, instead of trusting other certificates.
    static func file(named: String?, exists: (String) -> Bool) -> String? {
        if let named, !named.isEmpty { return named }
        return bundles.first(where: exists)
    }
}
