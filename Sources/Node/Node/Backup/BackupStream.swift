import Host
import Reactor
import Web

/// Sends a backup as the answer to a request, one block at a time and no faster than the client reads. The sources are
/// used on the first loop, everything else on the loop of the request.
final class BackupStream: @unchecked Sendable {
    // The two loops take turns: each hands the work to the other.

    private let node: NodeContext
    private let exchange: HTTPExchange
    private var sources: ArraySlice<any BackupSource> = []
    private var writer = BackupWriter()
    private var stream: HTTPResponseStream?

    /// Milliseconds between two looks at a client that has not read what it was sent. The connection ends one that has
    /// stopped reading.
    private static let pause: UInt64 = 2

    init(_ node: NodeContext, _ exchange: HTTPExchange) { (self.node, self.exchange) = (node, exchange) }

    /// `makeSources` is called on the first loop.
    func start(with header: BackupHeader, _ makeSources: @escaping @Sendable () throws(Problem) -> [any BackupSource]) {
        node.group.loops[0].execute { [self] in
            let made = Result { () throws(Problem) in sources = try makeSources()[...] }
            exchange.loop.execute { [self] in
                guard exchange.isAnswerable else { return }
                if case .failure(let problem) = made { return exchange.respond(problem) }
                let response = exchange.respond(.ok)
                response.headers("Content-Type: application/octet-stream\r\nCache-Control: no-store\r\n")
                stream = response.stream()
                send(exchange.head.method == .head ? .end : .header(header))
            }
        }
    }

    private func send(_ block: BackupBlock) {
        exchange.loop.assertInLoop()
        let bytes = writer.bytes(of: block)
        stream?.pass(bytes.span)
        switch block {
        case .end, .failure: stream?.finish()
        case .header, .jobs, .settings, .cache: goOnWhenRead()
        }
    }

    private func goOnWhenRead() {
        guard let stream, stream.isOpen else { return }
        guard stream.connection?.isCongested == true else { return node.group.loops[0].execute { [self] in fetch() } }
        var timer: LoopTimer?
        timer = LoopTimer(loop: exchange.loop) { [self] in
            timer.take()?.close()
            goOnWhenRead()
        }
        timer?.start(after: Self.pause)
    }

    private func fetch() {
        let deliver = { [self] (block: BackupBlock) in exchange.loop.execute { [self] in send(block) } }
        guard !node.isDraining else { return deliver(.failure("The node is stopping.")) }
        guard let source = sources.first else { return deliver(.end) }
        source.next { [self] result in
            switch result {
            case .success(let block?): deliver(block)
            case .success(nil):
                sources.removeFirst()
                fetch()
            case .failure(let problem): deliver(.failure(problem.detail))
            }
        }
    }
}
