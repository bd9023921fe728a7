import Cluster
package import Reactor

extension HTTPExchange {
    /// Calls `body` with the key in the path, which is the route's first parameter. If the key is invalid, responds and
    /// returns nil.
    @discardableResult
    package func withKey<Result>(_ body: (Span<UInt8>) -> Result) -> Result? {
        guard let match else { preconditionFailure("a key is asked of a request without a route") }
        let head = head
        let raw = head.path.extracting(match.parameters[0])
        guard raw.contains(UInt8(ascii: "%")) else {
            guard raw.count <= Self.keyMax else { return refuseKey(length: raw.count) }
            guard !DatabaseID.isReserved(raw) else { return refuseReservedKey() }
            return body(raw)
        }

        var decoded: [UInt8] = []
        do throws(PercentError) {
            try PercentCoding.decode(segment: raw, appendingTo: &decoded)
        } catch {
            respond(.invalidKey, "In the path, % must be followed by two hexadecimal digits.")
            return nil
        }
        guard decoded.count <= Self.keyMax else { return refuseKey(length: decoded.count) }
        guard !DatabaseID.isReserved(decoded.span) else { return refuseReservedKey() }
        return body(decoded.span)
    }

    private func refuseReservedKey<Result>() -> Result? {
        respond(.invalidKey, "The first 8 bytes of this key are reserved for databases.")
        return nil
    }

    /// Whether the path has a key that satisfies `isMet`.
    package func hasKey(_ isMet: (Span<UInt8>) -> Bool) -> Bool {
        guard let match else { return false }
        let head = head
        var key: [UInt8] = []
        do throws(PercentError) {
            try PercentCoding.decode(segment: head.path.extracting(match.parameters[0]), appendingTo: &key)
        } catch {
            return false
        }
        return key.count <= Self.keyMax && isMet(key.span)
    }

    /// The maximum length of a key over HTTP, in bytes.
    package static let keyMax = 512

    private func refuseKey<Result>(length: Int) -> Result? {
        respond(.invalidKey, "A key must be 1 to \(Self.keyMax) bytes over HTTP, not \(length).")
        return nil
    }
}
