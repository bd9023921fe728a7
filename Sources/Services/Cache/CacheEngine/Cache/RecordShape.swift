/// The layout of a record, computed before its block is allocated.
struct RecordShape {
    /// The largest record that stores its value inline: a quarter of a page. Larger records would waste a fifth to a
    /// third of the page, whereas a blob is sized to its value.
    static let inlineMax = CacheArena.pageBytes / 4

    let typeCode: UInt8
    let hasExtras: Bool
    let hasBlob: Bool
    /// The size of everything before the value.
    let prefixBytes: Int
    /// The block size needed.
    let bytes: Int

    init(keyLength: Int, valueLength: Int, isTree: Bool = false, metadata: CacheMetadata) {
        typeCode = ContentTypeCode.code(of: metadata.contentType)
        let typeBytes = typeCode == ContentTypeCode.stored ? metadata.contentType.count : 0
        let texts = typeBytes + metadata.contentEncoding.count
        hasExtras = texts > 0 || metadata.tags.count > 0 || metadata.deadlines.staleUntil > 0
        let extras = hasExtras ? CacheRecord.extrasBytesMin + metadata.tags.count * 8 + texts : 0
        prefixBytes = CacheRecord.headerBytes + extras + keyLength
        hasBlob = !isTree && prefixBytes + valueLength > Self.inlineMax
        bytes = prefixBytes + (hasBlob || isTree ? CacheRecord.blobReferenceBytes : valueLength)
    }
}
