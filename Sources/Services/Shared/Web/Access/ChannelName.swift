/// The name of a channel of live events. Two names are equal only if their bytes are.
package struct ChannelName: Hashable, Sendable {
    package let bytes: [UInt8]

    package static let phrase = "1 to \(bytesMax) bytes of UTF-8, without * or control characters"
    private static let bytesMax = 128

    package init?(_ bytes: [UInt8]) {
        guard (1...Self.bytesMax).contains(bytes.count), let text = String(validating: bytes, as: UTF8.self),
            text.unicodeScalars.allSatisfy({ $0 != "*" && $0.properties.generalCategory != .control })
        else { return nil }
        self.bytes = bytes
    }
}
