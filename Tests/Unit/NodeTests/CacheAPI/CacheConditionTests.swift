import TestSupport
import Testing

@Suite struct CacheConditionTests {
    private static let actions = [("increment", #"{"by":1}"#, 200), ("touch", #"{"ttl":"60s"}"#, 204)]

    @Test(arguments: actions)
    func incrementAndTouchObeyIfMatch(action: String, body: String, status: Int) throws {
        let client = try TestNode.ofFourLoops.client()
        func send(_ method: String, _ target: String, _ fields: String = "", body: String? = nil) throws -> HTTPAnswer {
            try client.send(request(method, target, fields, body: body))
            return try client.answer(to: method)
        }
        let path = "/v1/cache/condition-\(action)"
        let old = try #require(try send("PUT", path, body: "1")["etag"])
        let present = try #require(try send("PUT", path, body: "2")["etag"])
        for fields in ["If-Match: \(old)\r\n", "If-None-Match: \(present)\r\n", "If-None-Match: *\r\n"] {
            let refused = try send("POST", "\(path)/\(action)", fields, body: body)
            #expect(refused.status == 412)
            #expect(refused["etag"] == present)
        }
        #expect(try send("GET", path).text == "2")
        #expect(try send("POST", "\(path)/\(action)", "If-Match: x\r\n", body: body).status == 422)
        #expect(try send("POST", "\(path)/\(action)", "If-Match: \(present)\r\n", body: body).status == status)
        #expect(try send("POST", "\(path)/\(action)", "If-Match: *\r\n", body: body).status == status)
        let absent = try send("POST", "\(path)-absent/\(action)", "If-Match: *\r\n", body: body)
        #expect(absent.status == 412)
        #expect(absent["etag"] == nil)
    }

    /// RFC 9110 §13.2.2: If-Match decides first; a request that would fail without it fails as it would have.
    @Test(arguments: ["GET", "HEAD"]) func readsObeyIfMatch(method: String) throws {
        let client = try TestNode.ofFourLoops.client()
        func status(_ target: String, _ fields: String) throws -> Int {
            try client.send(request(method, target, fields))
            return try client.answer(to: method).status
        }
        let path = "/v1/cache/condition-\(method)"
        func put(_ value: String) throws -> String {
            try client.send(request("PUT", path, body: value))
            return try #require(try client.answer(to: "PUT")["etag"])
        }
        let (old, present) = (try put("1"), try put("2"))
        #expect(try status(path, "If-Match: \(old)\r\n") == 412)
        #expect(try status(path, "If-Match: \(old)\r\nIf-None-Match: \(present)\r\n") == 412)
        #expect(try status(path, "If-Match: W/\(present)\r\n") == 412)
        #expect(try status(path, "If-Match: \(old), \(present)\r\n") == 200)
        #expect(try status(path, "If-Match: *\r\nIf-None-Match: \(present)\r\n") == 304)
        #expect(try status(path, "If-Match: x\r\n") == 422)
        #expect(try status(path + "-absent", "If-Match: *\r\n") == 404)
        #expect(try status("/assets/tribe.ts", "If-Match: \(old)\r\n") == 412)
        #expect(try status("/assets/tribe.ts", "If-Match: *\r\n") == 200)
    }

    /// RFC 9110 §14.5. Stored as it is, the part would replace the whole.
    @Test(arguments: [
        ("/v1/cache/part", "/v1/cache/part", "bad_request"), ("/set/part", "/get/part", "Content-Range"),
    ])
    func aPutOfAPartIsRefusedAndChangesNothing(target: String, source: String, words: String) throws {
        let client = try TestNode.ofFourLoops.client()
        try client.send(request("PUT", target, body: "0123456789"))
        #expect(try client.answer(to: "PUT").status < 300)
        let part = "Content-Range: bytes 3-5/10\r\n"
        try client.send(request("PUT", target, part, body: "abc"))
        let refused = try client.answer(to: "PUT")
        #expect(refused.status == 400 && refused.text.contains(words), "\(refused.text)")
        let next = try TestNode.ofFourLoops.client()
        try next.send(request("PUT", target, part) + request("GET", source))
        #expect(try next.answer(to: "PUT").status == 400)
        #expect(try next.answer().text.contains("0123456789"))
    }

    @Test func aFailedConditionInABatchTellsThePresentVersion() throws {
        let client = try TestNode.ofFourLoops.client()
        try client.send(request("PUT", "/v1/cache/condition-batch", body: "1"))
        let etag = try #require(try client.answer(to: "PUT")["etag"])
        let put = #"{"op":"put","key":"condition-batch","value":"","ifNoneMatch":"*"}"#
        try client.send(request("POST", "/v1/cache/batch", body: #"{"operations":[\#(put)]}"#))
        let answer = try client.answer(to: "POST")
        let text = etag.replacing("\"", with: "\\\"")
        #expect(answer.text.contains(#""status":412"#))
        #expect(answer.text.contains(#""etag":"\#(text)""#), "\(answer.text)")
    }

    @Test func aTagWithACommaIsSetAsItIsInvalidated() throws {
        let client = try TestNode.ofFourLoops.client()
        try client.send(request("PUT", "/v1/cache/comma?tags=x%2Cy,z", body: "1"))
        #expect(try client.answer(to: "PUT").status == 201)
        try client.send(request("DELETE", "/v1/cache?tag=x") + request("GET", "/v1/cache/comma"))
        #expect(try client.answer(to: "DELETE").status == 200)
        #expect(try client.answer().status == 200)
        try client.send(request("DELETE", "/v1/cache?tag=x%2Cy") + request("GET", "/v1/cache/comma"))
        #expect(try client.answer(to: "DELETE").status == 200)
        #expect(try client.answer().status == 404)
    }
}
