import Host
import Reactor
import Web

/// Sends a backup as the answer to a request, one block at a time and no faster than the client reads. The sources are
/// used on the first loop, everything else on the loop of the request.
struct BackupStream {
    let node: NodeContext
    let exchange: HTTPExchange

    /// The time between two looks at a client that has not read what it was sent. The connection ends one that has
    /// stopped reading.
    private static let pause = Interval.milliseconds(2)

    private var first: EventLoop { node.loopSet.loops[0] }

    /// `makeSources` is called on the first loop.
    func start(with header: BackupHeader, _ makeSources: @escaping @Sendable () throws(Problem) -> [any BackupSource]) {
        let head = exchange.head
        // A client that confirms the backup itself may yet fail to save it.
        let isNoted = head.method == .get && head[.xTribeConfirm] == nil
        exchange.perform {
            var sources = try await first.call { Result { try makeSources().map { LoopBound($0, on: first) } } }.get()
            guard exchange.isAnswerable else { return }
            let response = exchange.respond(.ok)
            response.headers("Content-Type: application/octet-stream\r\nCache-Control: no-store\r\n")
            let stream = response.stream()
            var writer = BackupWriter()
            var block: BackupBlock = exchange.head.method == .head ? .end : .header(header)
            while true {
                let bytes = writer.bytes(of: block)
                stream.sendUnlimited(bytes.span)
                if block == .end, isNoted, stream.isOpen { BackupService.of(node).tellLater { $0.noteBackup() } }
                switch block {
                case .end, .failure: return stream.finish()
                case .header, .jobs, .settings, .cache: break
                }
                while stream.isOpen, stream.connection?.isCongested == true {
                    await exchange.loop.sleep(for: Self.pause)
                }
                guard stream.isOpen else { return }
                block = await next(from: &sources)
            }
        }
    }

    private func next(from sources: inout [LoopBound<any BackupSource>]) async -> BackupBlock {
        while !node.isDraining {
            guard let source = sources.first else { return .end }
            switch await awaitCallback({ done in first.execute { source.value.next(completion: done) } }) {
            case .success(let block?): return block
            case .success(nil): sources.removeFirst()
            case .failure(let problem): return .failure(problem.detail)
            }
        }
        return .failure("The node is stopping.")
    }
}
