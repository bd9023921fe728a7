/// Size limits for the parts of a request other than its body. Every limit is enforced while the bytes arrive, so that
/// a client costs at most `headerMax` before it is refused. Defaults are those of the setting `limits`.
package struct HTTPLimits: Equatable, Sendable {
    /// Offsets into a head are 16 bits wide.
    package static let headerCeiling = Int(UInt16.max)
    /// The index of known fields stores positions in 8 bits, and reserves one value for "absent".
    package static let fieldsCeiling = Int(UInt8.max) - 1

    private let header: UInt16
    private let fields: UInt16
    private let uri: UInt16
    private let trailer: UInt16

    /// The size limit of a head in bytes, from the request line through the empty line.
    package var headerMax: Int { Int(header) }
    /// The most fields in a head or in a trailer section.
    package var fieldsMax: Int { Int(fields) }
    /// The size limit of the request target, in bytes.
    package var uriMax: Int { Int(uri) }
    /// The size limit of a trailer section in bytes, including its empty line.
    package var trailerMax: Int { Int(trailer) }

    package init(
        headerMax: Int = 16 * 1024, fieldsMax: Int = 100, uriMax: Int = 8 * 1024, trailerMax: Int = 4 * 1024
    ) {
        precondition((1...Self.headerCeiling).contains(headerMax), "headerMax \(headerMax)")
        precondition((1...Self.fieldsCeiling).contains(fieldsMax), "fieldsMax \(fieldsMax)")
        precondition((1...headerMax).contains(uriMax), "uriMax \(uriMax) of headerMax \(headerMax)")
        precondition((2...Self.headerCeiling).contains(trailerMax), "trailerMax \(trailerMax)")
        header = UInt16(headerMax)
        fields = UInt16(fieldsMax)
        uri = UInt16(uriMax)
        trailer = UInt16(trailerMax)
    }
}
