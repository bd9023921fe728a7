/// The TLS layer between a connection and its handler: an engine and its pending output.
///
/// Plaintext is encrypted a part at a time, when the socket has room: a value of megabytes is never in memory twice,
/// and small answers of one turn share records. The engine's output is sent in the order in which it was produced, as
/// TLS requires. Used on its loop.
final class TLSLayer {
    let engine: TLSEngine
    private let loop: EventLoop
    /// When the handshake has to be done, on the loop's monotonic clock.
    private let deadline: MonotonicTime
    /// Plaintext that is partly encrypted. Never empty.
    private var sealing: OutputBuffer?
    /// Bytes for the wire. Never empty.
    private var wire: OutputBuffer?
    private var hasEndedOutput = false
    /// Nothing has come from the peer.
    private(set) var isUntouched = true
    private var isReceiving = false
    /// Bytes of the handshake that wait in the loop's `HandshakeQueue`. Nothing more is read meanwhile.
    var queuedInput: [UInt8]?

    /// The most plaintext bytes encrypted at once: as many full records as fit into a pooled buffer.
    private static let sealMax = 15 * TLSEngine.recordMax

    init(engine: TLSEngine, loop: EventLoop, deadline: MonotonicTime) {
        self.engine = engine
        self.loop = loop
        self.deadline = deadline
    }

    var isServer: Bool { engine.context.role == .server }

    /// False for a link between nodes, and for a connection that this process has dialled.
    var servesClient: Bool { if case .certificate = engine.context.proof { isServer } else { false } }

    var isHandshaking: Bool { engine.state == .handshaking }

    func isOverdue(now: MonotonicTime) -> Bool { isHandshaking && now > deadline }

    /// The output bytes still held in this layer.
    var backlog: Int { (sealing?.remaining ?? 0) + (wire?.remaining ?? 0) }
}

// MARK: - Input

extension TLSLayer {
    /// Whether a stream's first byte indicates plaintext, such as an HTTP method, a command name or a RESP array.
    static func isPlainText(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "!")...UInt8(ascii: "~"), UInt8(ascii: "\r"), UInt8(ascii: "\n"): true
        default: false
        }
    }

    /// Processes bytes from the peer, and passes the plaintext to `deliver`.
    func receive(_ bytes: Span<UInt8>, deliver: (Span<UInt8>) -> Void) {
        isUntouched = false
        let wasHandshaking = isHandshaking
        let output = wire ?? loop.outputPool.acquireBuffer()
        wire = nil
        isReceiving = true
        engine.receive(bytes, into: output, scratch: loop.tlsScratch, deliver: deliver)
        isReceiving = false
        queueOutput(output)
        if wasHandshaking { countHandshake() }
    }

    private func countHandshake() {
        switch engine.state {
        case .handshaking: break
        case .failed: count(.failed)
        case .established, .ended: count(engine.isResumed ? .resumed : .full)
        }
    }

    /// Counts a handshake with a client. Peer links are not counted.
    func count(_ outcome: TLSHandshakes.Outcome) {
        guard case .certificate = engine.context.proof else { return }
        loop.countHandshake(outcome)
    }
}

// MARK: - Output

extension TLSLayer {
    /// Returns the next bytes for the wire, if any: first the engine's own messages, then `gathered`, encrypted once
    /// the handshake is done. Returns nil while input is being processed, because the engine's response must go first.
    func takeOutput(from gathered: inout OutputBuffer?) -> OutputBuffer? {
        guard !isReceiving else { return nil }
        if wire == nil { seal(&gathered) }
        defer { wire = nil }
        return wire
    }

    /// Appends close_notify to the output. Returns false if it was already appended, or there is nothing to send.
    func endOutput() -> Bool {
        guard !hasEndedOutput else { return false }
        hasEndedOutput = true
        let output = wire ?? loop.outputPool.acquireBuffer()
        wire = nil
        engine.close(into: output)
        queueOutput(output)
        return wire != nil
    }

    /// Starts the handshake. Only the client calls this.
    func start() {
        let output = wire ?? loop.outputPool.acquireBuffer()
        wire = nil
        engine.start(into: output)
        queueOutput(output)
    }

    /// Returns unsent buffers to the pool.
    func discard() {
        for buffer in [sealing, wire] {
            if let buffer { loop.outputPool.recycle(buffer) }
        }
        sealing = nil
        wire = nil
    }

    private func seal(_ gathered: inout OutputBuffer?) {
        guard !isHandshaking else { return }
        if sealing == nil, let buffer = gathered, !buffer.isEmpty {
            sealing = buffer
            gathered = nil
        }
        guard let plain = sealing else { return }
        let output = loop.outputPool.acquireBuffer()
        let count = engine.seal(plain, max: Self.sealMax, into: output, scratch: loop.tlsScratch)
        plain.noteSent(count)
        // An engine that has part of a message from the peer accepts nothing until the rest arrives. A failed engine
        // never will, so drop its plaintext.
        if plain.isEmpty || (count == 0 && engine.state != .established) {
            sealing = nil
            loop.outputPool.recycle(plain)
        }
        queueOutput(output)
    }

    private func queueOutput(_ output: OutputBuffer) {
        if output.isEmpty {
            loop.outputPool.recycle(output)
        } else {
            wire = output
        }
    }
}

/// Counts client handshakes by outcome.
package struct TLSHandshakes: Sendable {
    package enum Outcome: Sendable {
        case full
        case resumed
        case failed
    }

    package private(set) var full: UInt64 = 0
    package private(set) var resumed: UInt64 = 0
    package private(set) var failed: UInt64 = 0

    mutating func count(_ outcome: Outcome) {
        switch outcome {
        case .full: full &+= 1
        case .resumed: resumed &+= 1
        case .failed: failed &+= 1
        }
    }
}
