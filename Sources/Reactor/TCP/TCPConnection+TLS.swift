import CLibuv

extension TCPConnection {
    /// Starts TLS. Call it before reading any bytes. Output is held until the handshake is done. `protocol` is the ALPN
    /// protocol, if any, and `time` is the handshake timeout. For a client, `secret` selects the peer secret to offer
    /// (0 is the newest), and `serverName` is the name expected in the server's certificate.
    package func secure(
        _ context: TLSContext, protocol: TLSApplicationProtocol? = nil, time: Interval, secret: Int = 0,
        serverName: String? = nil
    ) {
        precondition(layer == nil, "TLS within TLS")
        let engine = TLSEngine(context, applicationProtocol: `protocol`, serverName: serverName, secret: secret)
        let layer = TLSLayer(engine: engine, loop: loop, deadline: loop.monotonicNow + time)
        self.layer = layer
        guard context.role == .client else { return }
        layer.start()
        flushAtEndOfTurn()
    }

    /// Whether the connection uses TLS.
    package var isSecure: Bool { layer != nil }

    /// The identity that the peer proved with a secret. Available after the handshake.
    package var peerProof: TLSPeerProof? { layer?.engine.peerProof }

    func didRead(_ bytes: Span<UInt8>, through layer: TLSLayer) {
        guard isOpen || layer.isHandshaking, !isClosing else { return }
        if layer.isUntouched, layer.isServer, TLSLayer.isPlainText(bytes[0]) { return refusePlainText() }
        guard layer.isHandshaking, layer.servesClient else { return decrypt(bytes, through: layer) }

        guard loop.handshakes.hasRoom else {
            layer.queuedInput = Array(span: bytes)
            stopReading()
            return loop.handshakes.append(self)
        }
        let start = EventLoop.nanoseconds
        decrypt(bytes, through: layer)
        loop.handshakes.charge(since: start)
    }

    func resumeHandshake() {
        guard let layer, let bytes = layer.queuedInput.take() else { return }
        beginTurn()
        // The bytes may end with a request, whose handler may stop the reading again.
        startReading()
        if !isClosing { decrypt(bytes.span, through: layer) }
    }

    /// Decrypts bytes from the socket and passes the plaintext to the handler.
    private func decrypt(_ bytes: Span<UInt8>, through layer: TLSLayer) {
        var isAnnounced = !layer.isHandshaking
        wantsFlushAfterInput = true
        func announce() {
            guard !isAnnounced else { return }
            isAnnounced = true
            if isOpen { handler?.handleSecured() }
        }
        layer.receive(bytes) { plaintext in
            wantsFlushAfterInput = true
            announce()
            if isOpen { handler?.handleInput(plaintext) }
        }
        if case .established = layer.engine.state { announce() }
        switch layer.engine.state {
        case .handshaking, .established:
            if wantsFlushAfterInput { flush() }
        case .ended:
            didReadEnd()
            flush()
        case .failed:
            // Send the TLS alert, if there is one.
            writeNow()
            close()
        }
    }

    /// Tells a client that sent plaintext, in plaintext, that this port requires TLS.
    private func refusePlainText() {
        layer?.count(.failed)
        layer = nil
        handler?.handlePlainText()
        finish()
        flush()
    }
}
