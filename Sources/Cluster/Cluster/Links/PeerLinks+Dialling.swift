import Reactor

/// One dial, from the directive to a secure connection: resolve, connect, handshake. If the peer does not know the
/// newest secret yet, the dial retries with the next one.
final class PeerDial {
    let id: ConnectionID
    let node: RosterNode
    /// The deadline for all steps together.
    let deadline: MonotonicTime
    /// The index of the secret being offered.
    var secretIndex = 0
    var addresses: [SocketAddress] = []
    var step = Step.resolving

    enum Step {
        case resolving
        case connecting(TCPDial)
        case securing(PeerConnection)
    }

    init(_ id: ConnectionID, _ node: RosterNode, deadline: MonotonicTime) {
        self.id = id
        self.node = node
        self.deadline = deadline
    }

    func cancel() {
        switch step {
        case .resolving: break
        case .connecting(let dial): dial.cancel()
        case .securing(let connection): connection.close()
        }
    }
}

extension PeerLinks {
    func dial(_ id: ConnectionID, _ node: RosterNode) {
        let dial = PeerDial(id, node, deadline: loop.monotonicNow + settings.dialTimeout)
        dials[id] = dial
        setTimer()
        if let address = try? SocketAddress(parsing: node.peerAddress) {
            connect(dial, to: [address])
        } else {
            resolve(node.peerAddress, for: id)
        }
    }

    /// Asks the system's resolver, which can take arbitrarily long. Dials to the same name share one lookup.
    private func resolve(_ name: String, for id: ConnectionID) {
        resolving[name, default: []].append(id)
        guard resolving[name]?.count == 1 else { return }
        namesWaiting.append(name)
        resolveNext()
    }

    private func resolveNext() {
        guard lookups < Self.lookupsMax, !namesWaiting.isEmpty else { return }
        let name = namesWaiting.removeFirst()
        lookups += 1
        loop.offload {
            try? SocketAddress.resolve(name)
        } completion: { [self] addresses in
            lookups -= 1
            resolveNext()
            for id in resolving.removeValue(forKey: name) ?? [] {
                guard let dial = dials[id] else { continue }
                if let addresses { connect(dial, to: addresses) } else { fail(id, .unreachable) }
            }
        }
    }

    private func connect(_ dial: PeerDial, to addresses: [SocketAddress]) {
        dial.addresses = addresses
        let now = loop.monotonicNow
        let time = dial.deadline.since(now)
        let id = dial.id
        let attempt = TCPDial(loop: loop, to: addresses, time: time) { [self] result in
            switch result {
            case .success(let connection): secure(connection, id)
            case .failure(let error): fail(id, error.isRefused ? .refused : error.isTimedOut ? .timedOut : .unreachable)
            }
        }
        dial.step = .connecting(attempt)
    }

    private func secure(_ connection: TCPConnection, _ id: ConnectionID) {
        guard let dial = dials[id] else { return connection.close() }
        let end = PeerConnection(id, connection, of: self, stage: .dialling, deadline: dial.deadline)
        connection.handler = end
        dial.step = .securing(end)
        connection.startReading()
        guard let keys else { return connected(end) }
        connection.secure(keys.client, time: settings.dialTimeout, secret: dial.secretIndex)
    }

    /// Completes a dial. If a secret is configured, the peer has proved that it knows it.
    func connected(_ connection: PeerConnection) {
        dials[connection.id] = nil
        open[connection.id] = connection
        connection.open()
        step(.connected(connection.id))
        noteIfOutdated(connection)
    }

    /// The peer may not know the newest secret yet, so try the next one on a new connection.
    func handshakeFailed(_ connection: PeerConnection) {
        guard let dial = dials[connection.id] else { return }
        dial.secretIndex += 1
        guard let keys, dial.secretIndex < keys.secrets.count else { return fail(dial.id, .handshake) }
        connect(dial, to: dial.addresses)
    }

    func fail(_ id: ConnectionID, _ failure: DialFailure) {
        guard let dial = dials.removeValue(forKey: id) else { return }
        dial.cancel()
        step(.dialFailed(id, failure))
    }
}
