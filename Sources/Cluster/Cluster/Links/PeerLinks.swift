package import Reactor

// Holds the connections to other nodes, on one loop. It performs the directives of `LinkTable` and reports events to
// it. Its only policy is to limit the resources that unauthenticated connections can use.
//
// With secrets, each connection is TLS 1.3 with a pre-shared key (`TLSContext.peer`). A connection is sent nothing but
// the handshake until it has proved a secret. Until its first frame (which must be a short HELLO) is complete, it is
// hidden from the core and occupies one of a few slots. When the slots are full the oldest connection is closed, so a
// flood of such connections cannot lock out a peer, whose handshake takes milliseconds.

/// The transport of `LinkTable`: the peer port, dials, TLS, frames. Used on its loop.
package final class PeerLinks: @unchecked Sendable {
    // Used on its loop only; closures carry the reference back to it.

    let loop: EventLoop
    let settings: LinkSettings
    let step: (LinkInput) -> Void
    /// Nil if peers are not authenticated.
    private(set) var keys: PeerKeys?
    private var listener: TCPListener?
    private var isClosing = false
    private let timer: LoopTimer
    private var isTimerSet = false
    private var whenClosed: (() -> Void)?
    private var isClosed = false

    /// Known to the core.
    var open: [ConnectionID: PeerConnection] = [:]
    var dials: [ConnectionID: PeerDial] = [:]
    /// The dials waiting for each name to resolve.
    var resolving: [String: [ConnectionID]] = [:]
    /// The names queued for the resolver, in order, and the number of lookups in progress.
    var namesWaiting: [String] = []
    var lookups = 0
    /// A lookup can block a thread of libuv's pool for as long as a name server is silent. File I/O needs the others.
    static let lookupsMax = 2
    /// Accepted connections that the core does not know yet, oldest first.
    private var unauthenticatedConnections: [PeerConnection] = []
    /// Connections that the core has forgotten and that are still flushing.
    private var ending: [PeerConnection] = []
    private var lastAccepted: UInt64 = 0
    /// Whether the port takes connections although there is no secret by which to know them.
    package var admitsWithoutSecret: () -> Bool = { true }
    package private(set) var statistics = PeerPortStatistics()

    /// The limit on `unauthenticatedConnections`.
    package static let unauthenticatedMax = 64
    private static let sweepTime = Interval.milliseconds(100)

    /// Listens on `claim`, if any. Call on `loop`. `secrets` are newest first, or nil for no TLS. `own` is the name
    /// that this node authenticates as. `step` passes an input to the core, and may call `perform`.
    package init(
        loop: EventLoop, claim: PortClaim?, secrets: [String]?, own: NodeID, settings: LinkSettings = LinkSettings(),
        step: @escaping (LinkInput) -> Void
    ) throws {
        loop.assertInLoop()
        self.loop = loop
        self.settings = settings
        self.step = step
        keys = try secrets.map { try PeerKeys(own: own, secrets: $0) }
        weak var links: PeerLinks?
        timer = LoopTimer(loop: loop) { links?.sweep() }
        links = self
        guard let claim else { return }
        do {
            listener = try TCPListener(loop: loop, claim: claim) { links?.accepted($0) }
        } catch {
            timer.close()
            throw error
        }
    }

    // MARK: Directives

    /// Performs the transport's directives: `dial`, `write` and `close`. Results are reported later, never from within
    /// this call.
    package func perform(_ directive: LinkDirective) {
        switch directive {
        case .dial(let id, let node, _): dial(id, node)
        case .write(let id, let frame, let frameClass): write(frame, frameClass, on: id)
        case .close(let id, let afterWriting): close(id, afterWriting: afterWriting)
        case .up, .replaced, .down, .dialRefused, .deliver, .undelivered, .rejected: break
        }
    }

    package func perform(_ directives: [LinkDirective]) {
        for directive in directives { perform(directive) }
    }

    private func write(_ frame: Frame, _ frameClass: FrameClass, on id: ConnectionID) {
        guard let connection = open[id] else { return }
        switch connection.write(frame, frameClass) {
        case .taken: break
        case .dropped(let frames): for frame in frames { reportLater(.undelivered(id, frame)) }
        case .full where frameClass == .replication:
            open[id] = nil
            connection.close()
            reportLater(.closed(id, .overflow))
        case .full: reportLater(.undelivered(id, frame))
        }
    }

    /// Reports an input after the current call has returned.
    func reportLater(_ input: LinkInput) {
        loop.execute { [self] in
            if !isClosed { step(input) }
        }
    }

    private func close(_ id: ConnectionID, afterWriting: Bool) {
        if let dial = dials.removeValue(forKey: id) { return dial.cancel() }
        guard let connection = open.removeValue(forKey: id) else { return }
        guard afterWriting else { return connection.close() }
        ending.append(connection)
        connection.end(by: loop.monotonicNow + settings.retireTime)
        setTimer()
    }

    // MARK: Secrets

    /// Replaces the secrets. New handshakes offer the newest first and accept all of them. Connections that used a
    /// removed secret are reported to the core as outdated. Throws if the node started without secrets.
    package func replaceSecrets(_ secrets: [String]) throws(TLSError) {
        guard let before = keys else { throw .secret(reason: "this node was started without a secret") }
        let keys = try PeerKeys(own: before.own, secrets: secrets)
        self.keys = keys
        for id in open.keys.sorted() where open[id].map(isOutdated) ?? false { step(.outdated(id)) }
    }

    private func isOutdated(_ connection: PeerConnection) -> Bool {
        guard let keys, let proof = connection.connection.peerProof else { return false }
        return !keys.secrets.contains(number: proof.secretNumber)
    }

    // MARK: Connections

    private func accepted(_ connection: TCPConnection) {
        guard keys != nil || admitsWithoutSecret() else { return connection.close() }
        statistics.accepted += 1
        lastAccepted += 2
        let unauthenticated = PeerConnection(
            ConnectionID(rawValue: lastAccepted), connection, of: self, stage: .unauthenticated,
            deadline: loop.monotonicNow + settings.helloTimeout)
        if unauthenticatedConnections.count == Self.unauthenticatedMax {
            statistics.crowdedOut += 1
            unauthenticatedConnections.removeFirst().close()
        }
        unauthenticatedConnections.append(unauthenticated)
        connection.handler = unauthenticated
        if let keys { connection.secure(keys.server, time: settings.helloTimeout) }
        connection.startReading()
        setTimer()
    }

    /// Called when an unauthenticated connection's first frame arrives.
    func introduced(_ unauthenticated: PeerConnection) {
        let proof = unauthenticated.connection.peerProof
        let claimed = proof?.name.flatMap(NodeID.init)
        unauthenticatedConnections.removeAll { $0 === unauthenticated }
        guard keys == nil || claimed != nil else {
            statistics.unproven += 1
            return unauthenticated.close()
        }
        open[unauthenticated.id] = unauthenticated
        unauthenticated.open()
        step(.accepted(unauthenticated.id, claimed: claimed))
        noteIfOutdated(unauthenticated)
    }

    /// The secrets may have been replaced while the connection was being set up.
    func noteIfOutdated(_ connection: PeerConnection) {
        if open[connection.id] != nil, isOutdated(connection) { step(.outdated(connection.id)) }
    }

    func handleFrame(_ frame: Frame, on connection: PeerConnection) {
        step(.received(connection.id, frame))
    }

    /// Handles the end of a connection that this node did not close.
    func handleConnectionEnd(_ connection: PeerConnection, _ cause: CloseCause) {
        let stage = connection.stage
        connection.close()
        switch stage {
        case .closed: break
        case .ending:
            ending.removeAll { $0 === connection }
            finishClosing()
        case .unauthenticated:
            statistics.unproven += 1
            unauthenticatedConnections.removeAll { $0 === connection }
        case .dialling: handshakeFailed(connection)
        case .open:
            open[connection.id] = nil
            step(.closed(connection.id, cause))
        }
    }

    // MARK: Time

    func setTimer() {
        guard !isTimerSet else { return }
        isTimerSet = true
        timer.start(after: Self.sweepTime)
    }

    private func sweep() {
        isTimerSet = false
        let now = loop.monotonicNow
        let late = unauthenticatedConnections.filter { $0.deadline.map { $0 <= now } ?? false }
        statistics.unproven += UInt64(late.count)
        unauthenticatedConnections.removeAll { unauthenticated in late.contains { $0 === unauthenticated } }
        let written = ending.filter { $0.deadline.map { $0 <= now } ?? false }
        ending.removeAll { connection in written.contains { $0 === connection } }
        for connection in late + written { connection.close() }
        for id in dials.keys.sorted() where dials[id].map({ $0.deadline <= now }) ?? false { fail(id, .timedOut) }
        finishClosing()
        if !(unauthenticatedConnections.isEmpty && ending.isEmpty && dials.isEmpty), !isClosed { setTimer() }
    }

    // MARK: End

    /// Stops listening, dialling and reporting. Connections that are flushing keep their deadlines. Calls `whenClosed`
    /// once every handle is closed or closing.
    package func close(whenClosed: @escaping () -> Void = {}) {
        guard !isClosing else { return }
        isClosing = true
        listener?.close()
        listener = nil
        self.whenClosed = whenClosed
        for id in dials.keys.sorted() { dials.removeValue(forKey: id)?.cancel() }
        for connection in unauthenticatedConnections + open.values { connection.close() }
        unauthenticatedConnections = []
        open = [:]
        finishClosing()
    }

    private func finishClosing() {
        guard isClosing, ending.isEmpty, !isClosed else { return }
        isClosed = true
        timer.close()
        whenClosed?()
        whenClosed = nil
    }
}

/// Counters of incoming connections on the peer port.
package struct PeerPortStatistics: Hashable, Sendable {
    package var accepted: UInt64 = 0
    /// Connections that ended or timed out before authenticating and sending HELLO.
    package var unproven: UInt64 = 0
    /// Unauthenticated connections that were closed to make room for newer ones.
    package var crowdedOut: UInt64 = 0
}

/// The keys that secure new connections. Replaced as a whole.
struct PeerKeys {
    let own: NodeID
    let secrets: TLSSecrets
    let server: TLSContext
    let client: TLSContext

    init(own: NodeID, secrets: [String]) throws(TLSError) {
        self.own = own
        self.secrets = try TLSSecrets(name: own.text, secrets: secrets)
        server = .peer(.server, self.secrets)
        client = .peer(.client, self.secrets)
    }
}
