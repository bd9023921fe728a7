import COpenSSL

/// A SHA-1 digest (FIPS 180-4), computed by OpenSSL. Used for names, such as those of Redis scripts, not for security.
package struct SHA1Digest: Sendable {
    /// Always 20 bytes.
    package let bytes: [UInt8]

    package static let count = 20

    package init(of message: Span<UInt8>) {
        var digest = [UInt8](repeating: 0, count: Self.count)
        let status = unsafe message.withUnsafeBufferPointer { message in
            unsafe EVP_Digest(message.baseAddress, message.count, &digest, nil, EVP_sha1(), nil)
        }
        precondition(status == 1, "OpenSSL has no SHA-1")
        bytes = digest
    }

    /// 40 lower-case hexadecimal digits.
    package var hex: [UInt8] { Hex.encode(bytes.span) }
}
