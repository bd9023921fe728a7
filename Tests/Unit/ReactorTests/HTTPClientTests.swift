import Reactor
import TestSupport
import Testing

/// Requests on a loop, to servers that do what they like.
@Suite struct HTTPClientTests {
    /// A loop with a client, and what its requests came to.
    private final class TestClient: Sendable {
        let loop: EventLoop
        let outcomes = Monitor<[String: String]>([:])
        private let box: ClientBox

        private final class ClientBox: @unchecked Sendable {
            // Carries the client to its loop and back.

            let client: HTTPClient
            init(_ client: HTTPClient) { self.client = client }
        }

        init(requestsMax: Int = 8) throws {
            HostProcess.ignoreBrokenPipes()
            let loop = try EventLoop(index: 0)
            self.loop = loop
            box = loop.wait { ClientBox(HTTPClient(loop: loop, requestsMax: requestsMax)) }
        }

        deinit {
            close()
            loop.stopAndJoin()
        }

        func close() { loop.wait { [box] in box.client.close() } }

        /// `name`: of the outcome.
        func send(
            _ name: String, _ url: String, timeout: Int = 60_000, bodyMax: Int = 1 << 16,
            trusting certificate: String? = nil
        ) {
            loop.wait { [box, outcomes] in
                var request = HTTPTransfer.Request("POST", url)
                request.body = Array("hello".utf8)
                (request.timeout, request.bodyMax) = (timeout, bodyMax)
                (request.certificatesFile, request.alias) = (certificate, "it")
                box.client.send(request) { outcome in
                    let text =
                        switch outcome {
                        case .success(let response):
                            "\(response.status) \(String(decoding: response.body, as: UTF8.self))"
                        case .failure(let failure): "\(failure)"
                        }
                    outcomes.withLock { $0[name] = text }
                }
            }
        }

        func outcome(_ name: String) -> String? {
            _ = outcomes.wait { $0[name] != nil }
            return outcomes.now[name]
        }
    }

    /// Answers each request with `bytes`, then does `after`.
    private func server(
        _ bytes: String, after: @escaping @Sendable (ScriptedHandler) -> Void = { _ in }
    ) throws -> ScriptedServer {
        try ScriptedServer { handler in
            handler.onBytes = { handler, _ in
                handler.connection.output.append(Array(bytes.utf8))
                after(handler)
            }
        }
    }

    @Test func manyRequestsAreInFlightAtOnce() throws {
        let client = try TestClient()
        let silent = try server("")
        let quick = try server("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi")
        client.send("slow", "http://127.0.0.1:\(silent.port)/")
        for number in 0..<3 { client.send("\(number)", "http://127.0.0.1:\(quick.port)/") }
        for number in 0..<3 { #expect(client.outcome("\(number)") == "200 hi") }
        #expect(client.outcomes.now["slow"] == nil)
        client.close()
        #expect(client.outcome("slow") == "the request was cancelled")
        client.send("late", "http://127.0.0.1:\(quick.port)/")
        #expect(client.outcome("late") == "the request was cancelled")
    }

    @Test func aServerThatNeverAnswersIsGivenUp() throws {
        let client = try TestClient()
        let silent = try server("HTTP/1.1 200 OK\r\n")
        client.send("it", "http://127.0.0.1:\(silent.port)/", timeout: 50)
        #expect(client.outcome("it") == "it: Timeout was reached")
    }

    @Test func anEndlessAnswerIsCutOff() throws {
        let client = try TestClient()
        let chunk = String(repeating: "x", count: 70_000)
        let endless = try server("HTTP/1.1 200 OK\r\n\r\n\(chunk)")
        client.send("it", "http://127.0.0.1:\(endless.port)/")
        #expect(client.outcome("it") == "the response is larger than 65536 bytes")
        let line = "X-Long: \(String(repeating: "x", count: 1_000))\r\n"
        let heads = try server("HTTP/1.1 200 OK\r\n" + String(repeating: line, count: 300))
        client.send("head", "http://127.0.0.1:\(heads.port)/")
        #expect(client.outcome("head")?.hasPrefix("it: ") == true)
    }

    @Test func aRedirectIsNotFollowed() throws {
        let client = try TestClient()
        let other = try server("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        let first = try server(
            "HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:\(other.port)/\r\nContent-Length: 0\r\n\r\n")
        client.send("it", "http://127.0.0.1:\(first.port)/")
        #expect(client.outcome("it") == "302 ")
        #expect(other.connectionCount == 0)
    }

    @Test func aConnectionThatBreaksIsAFault() throws {
        let client = try TestClient()
        let breaking = try server("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf") { $0.connection.finish() }
        client.send("it", "http://127.0.0.1:\(breaking.port)/")
        #expect(client.outcome("it")?.hasPrefix("it: ") == true)
        let port = try ListeningSocket().port
        client.send("closed", "http://127.0.0.1:\(port)/")
        #expect(client.outcome("closed")?.hasPrefix("it: ") == true)
    }

    @Test func noMoreRequestsAreTakenThanMayBe() throws {
        let client = try TestClient(requestsMax: 1)
        let silent = try server("")
        client.send("first", "http://127.0.0.1:\(silent.port)/")
        client.send("second", "http://127.0.0.1:\(silent.port)/")
        #expect(client.outcome("second") == "1 requests are already under way")
    }

    @Test func aCertificateThatNobodyVouchesForIsRefused() throws {
        let files = try TestCertificate()
        let tls = try TLSContext.load(
            TLSCertificateFiles(certificate: files.certificate, key: files.key), minVersion: .tls12)
        let server = try HTTPTestServer(tls: tls, script: ServiceScript { exchange, _ in exchange.answer("secret") })
        let client = try TestClient()
        let url = "https://127.0.0.1:\(server.server.address.port)/"
        client.send("stranger", url)
        #expect(client.outcome("stranger")?.contains("certificate") == true)
        client.send("friend", url, trusting: files.certificate)
        #expect(client.outcome("friend") == "200 secret")
    }
}
