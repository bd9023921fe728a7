import Host
import Logging
import Reactor
import Settings

/// The certificate of a node's two ports, for all its loops: replaced while the node runs, with new keys for session
/// tickets now and then. Its state belongs to the first loop.
///
/// Each loop receives the current context as a value. Connections keep the context that they started with. If the new
/// certificate and key files are unusable, nothing changes.
final class NodeTLS: @unchecked Sendable {
    // `context` and `timer` are used on the first loop only, all else is set before `init` returns.

    private let loopSet: LoopSet
    private let server: HTTPServer
    private let logger: Logger
    /// Nil: connections are plain.
    private var context: TLSContext?
    private var timer: LoopTimer?

    private var loop: EventLoop { loopSet.loops[0] }

    /// Milliseconds until the certificate ends: below 0 if it has, and nil without TLS.
    var timeLeft: Int64? { end.map { $0 - Int64(HostProcess.wallMilliseconds) } }

    /// Milliseconds since 1970.
    var end: Int64? { context?.certificate?.expiresAt }

    /// In milliseconds.
    var lifetime: Int64? { context?.certificate?.lifetime }

    /// Loads the configured context, or returns nil if TLS is off. Throws if the files are invalid. Blocks on file
    /// reads, so do not call it on a loop.
    static func load(_ settings: TLSSettings) throws(TLSError) -> TLSContext? {
        guard let files = settings.files else { return nil }
        return try TLSContext.load(files, minVersion: settings.versionMin)
    }

    /// `context`: what the ports have been opened with. From a thread that is no loop.
    init(loopSet: LoopSet, server: HTTPServer, context: TLSContext?, logger: Logger) {
        self.loopSet = loopSet
        self.server = server
        self.context = context
        self.logger = logger
        if let context { log(context) }
        loop.wait { [self] in
            let timer = LoopTimer(loop: loop) { [unowned self] in renewTicketKeys() }
            timer.start(after: TLSTicketKeys.rotationTime, every: TLSTicketKeys.rotationTime)
            self.timer = timer
        }
    }

    /// Puts what was loaded in force for the connections to come. On the first loop.
    func adopt(_ loaded: TLSContext?) {
        if let loaded { log(loaded) } else if context != nil { logger.info("TLS is off") }
        // Sessions of the old certificate can be resumed.
        let next =
            if let loaded, let keys = context?.ticketKeys { loaded.with(keys) } else { loaded }
        publish(next)
    }

    private func renewTicketKeys() {
        guard let context, let keys = context.ticketKeys else { return }
        publish(context.with(keys.rotated()))
    }

    private func publish(_ next: TLSContext?) {
        loop.assertInLoop()
        context = next
        server.setTLSContext(next)
        for loop in loopSet.loops {
            loop.execute { LoopParts.of(loop).adopt(next) }
        }
    }

    private func log(_ context: TLSContext) {
        guard let certificate = context.certificate else { return }
        let isOver = certificate.expiresAt < HostProcess.wallMilliseconds
        let expires = Timestamp(milliseconds: certificate.expiresAt)
        logger.log(
            level: isOver ? .warning : .info, isOver ? "the certificate has expired" : "certificate loaded",
            metadata: ["subject": "\(certificate.subject)", "expires": "\(expires.rfc3339.text)"])
    }
}
