import CacheAPI
import Cluster
import Reactor

/// A request to another node about scripts. The answer is one byte: 1 for yes, 0 for no.
enum ScriptQuestion {
    /// A part of a script to load. The answer says whether to send the next part.
    case load(Part)
    /// The receiver also passes the order to `unlinked`, the members that the sender has no link to.
    case order(Order, unlinked: [NodeID])

    enum Order {
        case flush
        /// The answer says whether a script was running.
        case kill
    }

    struct Part {
        /// The digest of the whole text, as 40 digits.
        let digits: [UInt8]
        let offset: Int
        let isLast: Bool
        let text: [UInt8]

        /// Half of what a request can carry.
        static let bytesMax = 32 << 10
    }

    private enum Tag: UInt8 {
        case load = 1
        case flush, kill
    }

    var bytes: [UInt8] {
        var writer = WireWriter()
        switch self {
        case .order(let order, let unlinked):
            switch order {
            case .flush: writer.append(Tag.flush.rawValue)
            case .kill: writer.append(Tag.kill.rawValue)
            }
            writer.append(list: unlinked) { $0.append($1) }
        case .load(let part):
            writer.append(Tag.load.rawValue)
            writer.append(raw: part.digits)
            writer.append(UInt32(part.offset))
            writer.append(part.isLast)
            writer.append(raw: part.text)
        }
        return writer.bytes
    }

    init(_ bytes: [UInt8]) throws(WireError) {
        var reader = WireReader(bytes.span)
        switch try reader.word(Tag.self) {
        case .flush: self = .order(.flush, unlinked: try Self.unlinked(&reader))
        case .kill: self = .order(.kill, unlinked: try Self.unlinked(&reader))
        case .load:
            let digits = try reader.raw(2 * SHA1Digest.count)
            let offset = try reader.count(max: Script.bytesMax)
            let isLast = try reader.flag()
            self = .load(Part(digits: digits, offset: offset, isLast: isLast, text: try reader.raw(reader.remaining)))
        }
    }

    private static func unlinked(_ reader: inout WireReader) throws(WireError) -> [NodeID] {
        guard reader.remaining > 0 else { return [] }
        return try reader.list(max: Roster.nodesMax) { reader throws(WireError) in try reader.nodeID() }
    }
}
