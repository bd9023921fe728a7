import COpenSSL
import TestSupport
import Testing

@testable import Reactor

/// The layer between a connection and its handler, without the connection.
@Suite struct TLSLayerTests {
    private let pair: TLSPair
    private let loop: EventLoop

    init() throws {
        let files = try TestCertificate()
        let server = try TLSContext.load(
            TLSCertificateFiles(certificate: files.certificate, key: files.key), minVersion: .tls13)
        let client = try TLSContext.client(trusting: files.certificate, minVersion: .tls13)
        pair = TLSPair(client: TLSEngine(client, serverName: "localhost"), server: TLSEngine(server))
        loop = try EventLoop(index: 0)
        // Its buffers are for this thread alone from here on.
        loop.stopAndJoin()
    }

    /// The server's output after the handshake: a session ticket that fills more than one record.
    private func makeLongTicket() -> [UInt8] {
        let server = pair.server.engine
        pair.server.receiveBytes(pair.client.takeOutput())
        let padding = [UInt8](repeating: 1, count: 600)
        OpenSSLErrors.must(
            unsafe SSL_SESSION_set1_ticket_appdata(SSL_get_session(server.ssl), padding, padding.count), "app data")
        OpenSSLErrors.must(
            Int32(unsafe SSL_ctrl(server.ssl, SSL_CTRL_SET_MAX_SEND_FRAGMENT, 512, nil)), "SSL_set_max_send_fragment")
        pair.client.receiveBytes(pair.server.takeOutput())
        pair.server.receiveBytes(pair.client.takeOutput())
        return pair.server.takeOutput()
    }

    @Test func outputWaitsUntilAPartialMessageFromThePeerIsComplete() throws {
        let ticket = makeLongTicket()
        let half = Array(ticket.prefix(5 + Int(ticket[3]) << 8 + Int(ticket[4])))
        let other = Array(ticket.dropFirst(half.count))
        try #require(!other.isEmpty)
        let layer = TLSLayer(engine: pair.client.engine, loop: loop, deadline: .never)
        layer.receive(half.span) { _ in }

        var gathered: OutputBuffer? = loop.outputPool.acquireBuffer()
        gathered?.append("GET")
        #expect(layer.takeOutput(from: &gathered) == nil)
        #expect(layer.backlog == 3)

        layer.receive(other.span) { _ in }
        let wire = try #require(layer.takeOutput(from: &gathered))
        pair.server.receiveBytes(wire.contents)
        #expect(pair.server.text == "GET")
    }
}
