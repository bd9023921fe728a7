import Cluster

/// Answers what `MemberDocuments` asks, and keeps documents of more than one page until the last is fetched. On the
/// first loop.
struct DocumentShelf {
    private var kept: [(number: UInt32, bytes: [UInt8])] = []
    private var latest: UInt32 = 0

    /// Documents that are being fetched; the oldest makes room.
    private static let keptMax = 16
    /// Bytes of a page without its head.
    static let pageMax = 60 << 10

    enum Answer {
        /// This document is to be made, and its first page taken by `firstPage`.
        case new(MemberDocuments.Request)
        case page([UInt8])
    }

    var isEmpty: Bool { kept.isEmpty }

    /// Nil: the question makes no sense, or its document is gone.
    mutating func answer(_ question: [UInt8]) -> Answer? {
        var reader = WireReader(question.span)
        guard let kind = try? reader.word(MemberDocuments.Request.Kind.self),
            let document = try? reader.number(UInt32.self), let offset = try? reader.number(UInt32.self),
            let argument = try? reader.raw(reader.remaining)
        else { return nil }
        guard document != 0 else { return .new(MemberDocuments.Request(kind: kind, argument: argument)) }
        guard let index = kept.firstIndex(where: { $0.number == document }), offset <= kept[index].bytes.count else {
            return nil
        }
        let bytes = kept[index].bytes
        if Int(offset) + Self.pageMax >= bytes.count { kept.remove(at: index) }
        return .page(Self.page(document, bytes, from: Int(offset)))
    }

    mutating func firstPage(of bytes: [UInt8]) -> [UInt8] {
        latest = latest == .max ? 1 : latest + 1
        if bytes.count > Self.pageMax {
            if kept.count == Self.keptMax { kept.removeFirst() }
            kept.append((latest, bytes))
        }
        return Self.page(latest, bytes, from: 0)
    }

    private static func page(_ document: UInt32, _ bytes: [UInt8], from offset: Int) -> [UInt8] {
        var writer = WireWriter()
        writer.append(document)
        writer.append(UInt32(bytes.count))
        writer.append(raw: Array(bytes[offset..<min(bytes.count, offset + pageMax)]))
        return writer.bytes
    }
}
