import CacheEngine
import Cluster
import Host
import Reactor
import Replication
import TestSupport
import Testing

@testable import CacheAPI
@testable import Node

struct ExchangeWorkTests {
    private static func answer(_ status: UInt16, fields: String, body: [UInt8] = []) -> [UInt8] {
        var writer = WireWriter()
        writer.append(status)
        writer.append(text: fields)
        writer.append(data: body)
        return writer.bytes
    }

    @Test func answerIsReadAsItWasWritten() throws {
        let bytes = Self.answer(200, fields: "ETag: \"v1\"\r\nX: y\r\n", body: [0, 255])
        let answer = try #require(CapturedAnswer(bytes))
        #expect(answer.status == .ok && answer.value(of: "X") == Array("y".utf8) && answer.value(of: "E") == nil)
        for length in bytes.indices { #expect(CapturedAnswer(Array(bytes.prefix(length))) == nil) }
        #expect(CapturedAnswer(Self.answer(204, fields: ""))?.status == .noContent)
    }

    @Test func answerThatNobodyCanGiveIsRefused() {
        #expect(CapturedAnswer(Self.answer(205, fields: "")) == nil)
        #expect(CapturedAnswer(Self.answer(200, fields: "ETag")) == nil)
    }

    private static let operations: [BatchOperation] = {
        let version = Version(time: 1 << 40, node: 9)
        let conditions: [CacheCondition] = [
            .always, .ifAbsent, .ifPresent, .ifVersion([version, .zero]), .ifNotVersion([]),
        ]
        let puts = conditions.map { condition in
            BatchOperation.Put(
                value: [1, 0, 2], contentType: Array("a/b".utf8), contentEncoding: [], ttl: 5, stale: nil,
                tags: [[1], [2, 3]], condition: condition)
        }
        return puts.map { BatchOperation(key: [7], action: .put($0)) } + [
            BatchOperation(key: [0], action: .get), BatchOperation(key: [1, 2], action: .delete),
            BatchOperation(key: [3], action: .increment(by: -4, ttl: 60_000)),
        ]
    }()

    private func read(_ bytes: [UInt8]) throws -> BatchWork {
        var reader = WireReader(bytes.span)
        let work = try BatchWork(&reader)
        try reader.finish()
        return work
    }

    @Test func operationsAreReadAsTheyWereWritten() throws {
        let bytes = BatchWork(Self.operations, requestID: "grüße").forwarded.bytes
        let work = try read(bytes)
        #expect(work.forwarded.bytes == bytes)
        #expect(work.isChange)
        for length in bytes.indices {
            #expect(throws: WireError.self) { try self.read(Array(bytes.prefix(length))) }
        }
        #expect(try !read(BatchWork([Self.operations[5]], requestID: "").forwarded.bytes).isChange)
    }

    @Test func operationsFromAlteredBytesAreRefusedOrWhole() {
        let bytes = BatchWork(Self.operations, requestID: "id").forwarded.bytes
        var random = SeededRandom(seed: 5)
        for index in bytes.indices {
            var altered = bytes
            altered[index] ^= UInt8.random(in: 1...255, using: &random)
            guard let work = try? read(altered) else { continue }
            #expect(work.forwarded.bytes.count == altered.count)
        }
    }

    @Test func headThatIsNoneOfAKeyIsRefused() throws {
        let node = TestNode.ofOneLoop
        let loop = node.context.loopSet.loops[0]
        let heads = [
            "", "GET", "GET /v1/cache/k HTTP/1.1\r\n", "GET /v1/cache/k HTTP/1.1\r\n\r\n",
            "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n", "PATCH /v1/cache/k HTTP/1.1\r\nHost: a\r\n\r\n",
            "GET /v1/cache/k HTTP/1.1\r\nHost: a\r\n\r\nX",
            "PUT /v1/cache/k HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n",
        ]
        for (index, head) in (heads + ["GET /v1/cache/k HTTP/1.1\r\nHost: a\r\n\r\n"]).enumerated() {
            let isRead = loop.wait {
                let exchange = try? HTTPExchange.standalone(on: loop, head: Array(head.utf8).span)
                return exchange.flatMap { node.context.api.keyedAction(of: $0) } != nil
            }
            #expect(isRead == (index == heads.count), "\(head)")
        }
    }
}
