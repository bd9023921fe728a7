import JobEngine
import Reactor
import TestSupport
import Testing

@testable import JobsAPI

/// No test here opens a connection.
struct PushTests {
    private func objection(_ text: String, _ addresses: AddressGuard = AddressGuard()) throws -> String? {
        addresses.objection(to: try SocketAddress(parsing: text))
    }

    @Test(arguments: [
        "127.0.0.1", "127.9.9.9", "0.0.0.0", "10.1.2.3", "172.16.0.1", "172.31.255.255", "192.168.1.1", "169.254.1.1",
        "100.64.0.1", "198.19.0.1", "224.0.0.1", "255.255.255.255", "[::]", "[::1]", "[fe80::1]", "[fd00::1]",
        "[ff02::1]", "[::ffff:10.0.0.1]", "[::10.0.0.1]", "[64:ff9b::7f00:1]", "[64:ff9b:1::1]", "[2002:a00:1::1]",
        "[2001::1]",
    ])
    func addressesThatAreNotPublicAreRefused(_ host: String) throws {
        #expect(try objection(host + ":443")?.contains("jobs.push.allow") == true)
    }

    @Test(arguments: [
        "1.1.1.1", "172.15.255.255", "172.32.0.0", "100.128.0.0", "223.255.255.255", "[2606:4700::1]",
        "[::ffff:1.1.1.1]", "[64:ff9b::101:101]",
    ])
    func publicAddressesPass(_ host: String) throws { #expect(try objection(host + ":443") == nil) }

    @Test func allowedNetworksPassButNeverTheNodesThemselves() throws {
        let addresses = AddressGuard(
            allowed: ["10.0.0.0/8", "127.0.0.0/8", "0.0.0.0"].compactMap(IPNetwork.init),
            nodes: [try SocketAddress(parsing: "10.0.0.1:8080")], ownPorts: [8080])
        for text in ["10.0.0.9:8080", "10.0.0.1:3000", "[::ffff:10.0.0.9]:80", "127.0.0.1:3000"] {
            #expect(try objection(text, addresses) == nil)
        }
        for text in ["10.0.0.1:8080", "[::ffff:10.0.0.1]:8080", "127.0.0.5:8080", "0.0.0.0:8080"] {
            #expect(try objection(text, addresses)?.contains("cluster itself") == true)
        }
    }

    @Test(arguments: ["2130706434", "0x7f.0.0.2", "127.2", "0177.0.0.2", "user:secret@127.0.0.2"])
    func oddSpellingsOfAnAddressAreSeenThrough(_ host: String) {
        let url = HTTPURL("http://\(host)/hook?key=secret")
        #expect(url?.address?.host == "127.0.0.2" && url?.origin == "http://127.0.0.2")
    }

    @Test(arguments: [
        "example.com", "ftp://example.com", "file:///etc/passwd", "http://", "http://a/b c", "http://a/\n",
    ])
    func onlyHTTPURLsAreRead(_ text: String) { #expect(HTTPURL(text) == nil) }

    /// It is 08:00:00 on 15 January 2027.
    @Test(
        arguments: [
            ("3600", 3_600_000), ("1.5", 1_500), ("6m5s", 365_000), ("20ms", 20), ("1800000060", 60_000),
            ("1800000060000", 60_000), ("1700000000", 0), ("Fri, 15 Jan 2027 08:01:00 GMT", 60_000), ("2d", 86_400_000),
            ("2027-01-15T09:01:00+01:00", 60_000),
            ("999999999", 86_400_000), (String(repeating: "9", count: 400), 86_400_000), ("", nil), ("-1", nil),
            ("nan", nil), ("soon", nil),
        ] as [(String, Interval?)])
    func aTargetMayNameItsDelayInManyWays(text: String, delay: Interval?) {
        #expect(PushCall.delay(of: text, at: 1_800_000_000_000) == delay)
    }

    /// The vector that the libraries of Standard Webhooks share.
    @Test func signaturesFollowStandardWebhooks() throws {
        let keys = try PushKeys(" whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\r\n\r\n", path: "keys")
        let headers = keys.webhookHeaders(
            id: "msg_p5jXN8AQM9LWM0D4loKWxJek", time: 1_614_265_330, body: Array(#"{"test": 2432232314}"#.utf8))
        #expect(headers[2].value == "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=")
    }

    @Test(arguments: ["", "hunter2", "whsec_aHVudGVyMg==", String(repeating: "whsec_hunter2 ", count: 3)])
    func aWrongKeyIsRefusedWithoutBeingQuoted(_ text: String) {
        let failure = #expect(throws: HostFile.Failure.self) { try PushKeys(text, path: "keys") }
        #expect(failure?.description.contains("hunter2") == false)
    }

    @Test(
        arguments: [
            ("1000", 1_000), ("1000 * (1 + retried)", 3_000), ("pow(2, retried) * 1000", 4_000), ("10 - 2 - 3", 5),
            ("max(10, min(7, 99), -3)", 10), ("round(sqrt(abs(-17))) + ceil(0.1) + floor(exp(1))", 7), ("-5", 0),
            ("1 / 0", 86_400_000), ("0 / 0", 0), ("", nil), ("1 +", nil), ("(1", nil), ("tries", nil), ("pow(1)", nil),
            ("inf", nil), (String(repeating: "(", count: 100_000), nil),
        ] as [(String, UInt64?)])
    func retryDelaysAreEvaluated(_ text: String, _ milliseconds: UInt64?) {
        #expect(RetryDelay.milliseconds(text, retried: 2) == milliseconds)
    }
}
