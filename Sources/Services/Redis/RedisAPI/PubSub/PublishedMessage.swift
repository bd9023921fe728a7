import Cluster
import Reactor

/// A message to a channel on its way to subscribers on any loop.
struct PublishedMessage: Sendable {
    enum Payload: Sendable {
        case bytes([UInt8])
        /// Sent to all without copying.
        case shared(Blob)
    }

    private(set) var channel: [UInt8]
    let payload: Payload
    /// SPUBLISH sent it, so only SSUBSCRIBE receives it.
    let isSharded: Bool

    /// Payloads of at least this many bytes are shared. Smaller ones are cheaper to copy than to write separately.
    static let sharedMin = 16 << 10

    /// Returns nil if there is no room for the payload.
    init?(channel: Span<UInt8>, payload: Span<UInt8>, isSharded: Bool = false, budget: any MemoryBudget) {
        self.isSharded = isSharded
        self.channel = [UInt8](span: channel)
        if payload.count < Self.sharedMin {
            self.payload = .bytes([UInt8](span: payload))
        } else {
            guard let blob = Blob.reserving(capacity: payload.count, from: budget) else { return nil }
            blob.append(payload)
            self.payload = .shared(blob)
        }
    }

    /// Bytes that every subscriber gets by reference.
    var sharedCount: Int {
        switch payload {
        case .bytes: 0
        case .shared(let blob): blob.count
        }
    }

    var byteCount: Int { channel.count + payloadCount }

    var payloadCount: Int {
        switch payload {
        case .bytes(let bytes): bytes.count
        case .shared(let blob): blob.count
        }
    }

    var payloadBytes: [UInt8] {
        switch payload {
        case .bytes(let bytes): bytes
        case .shared(let blob): [UInt8](span: blob.span)
        }
    }
}
