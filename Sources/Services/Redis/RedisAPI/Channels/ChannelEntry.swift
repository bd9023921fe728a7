import Reactor
import RedisCommands
import Web

/// An entry of the log of all channels. It is formatted once, and shared by all loops.
final class ChannelEntry: Sendable {
    enum Kind: String {
        /// Gives an empty log a position.
        case start
        case event
        /// Ends all earlier grants that name the channel.
        case revoke
    }

    let position: String
    /// The previous entry's position. Empty for the first entry of a log.
    let previous: String
    let kind: Kind
    /// Nil for a `start`.
    let channel: ChannelName?
    /// The event, formatted as a server-sent event. Empty for the other kinds.
    let text: [UInt8]

    static let dataMax = 16 << 10
    static let dataLimits = {
        var limits = JSONLimits(bytesMax: dataMax)
        limits.loneSurrogates = .replaced
        return limits
    }()

    /// Repeats the checks of publishing, because Redis clients can write to the log. Returns nil if one fails.
    init?(position: String, fields: [[UInt8]]) {
        let names = ChannelScripts.fields
        guard fields.count == 2 * names.count,
            names.indices.allSatisfy({ fields[2 * $0].elementsEqual(names[$0].utf8) })
        else { return nil }
        func value(_ name: String) -> [UInt8] { names.firstIndex(of: name).map { fields[2 * $0 + 1] } ?? [] }

        guard let kind = Kind(rawValue: String(decoding: value("kind"), as: UTF8.self)) else { return nil }
        self.position = position
        self.kind = kind
        previous = String(decoding: value("previous"), as: UTF8.self)
        channel = ChannelName(value("channel"))
        guard (channel == nil) == (kind == .start), previous.utf8.allSatisfy("-0123456789".utf8.contains) else {
            return nil
        }

        guard kind == .event, let channel else {
            text = []
            return
        }
        guard (try? JSONDocument(value("data"), limits: Self.dataLimits)) != nil else { return nil }
        text = Self.format(Self.oneLine(value("data")), of: channel, at: position)
    }

    /// In JSON a line break is only white space, but it would end the data of a server-sent event.
    static func oneLine(_ json: [UInt8]) -> [UInt8] {
        json.map { $0 == UInt8(ascii: "\r") || $0 == UInt8(ascii: "\n") ? UInt8(ascii: " ") : $0 }
    }

    private static func format(_ data: [UInt8], of channel: ChannelName, at position: String) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.key("channel")
            json.string(utf8: channel.bytes.span)
            json.member("data", json: Array(data.trimmingPrefix("\u{FEFF}".utf8)))
        }
        return Array([Array("id: \(position)\ndata: ".utf8), json.bytes, Array("\n\n".utf8)].joined(separator: []))
    }
}

/// A part of the log, as `ChannelScripts.page` returns it.
struct ChannelPage: Sendable {
    /// The first and last positions of the whole log. Both are empty if the log is.
    var oldest = ""
    var newest = ""
    /// `entry` is nil if it is malformed.
    var rows: [(position: String, entry: ChannelEntry?)] = []
}

extension ChannelPage {
    init?(_ reply: Reply) {
        guard case .array(let parts) = reply, parts.count == 3, case .bytes(let oldest) = parts[0],
            case .bytes(let newest) = parts[1], case .array(let rows) = parts[2]
        else { return nil }
        self.init(oldest: String(decoding: oldest, as: UTF8.self), newest: String(decoding: newest, as: UTF8.self))
        for row in rows {
            guard case .array(let pair) = row, case .bytes(let id) = pair.first, case .array(let items) = pair.last
            else { return nil }
            let position = String(decoding: id, as: UTF8.self)
            let fields = items.map { item -> [UInt8] in if case .bytes(let bytes) = item { bytes } else { [] } }
            self.rows.append((position, ChannelEntry(position: position, fields: fields)))
        }
    }
}
