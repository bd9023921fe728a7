import Host
import Reactor
import Web

/// A restore whose file arrives in pieces, one request each. Hands every block to every sink. Used on the first loop.
final class RestoreSession {
    private let first: any RestoreSink
    private let others: [any RestoreSink]
    private let loop: EventLoop
    private var reader = BackupReader()
    /// Nil: the restore is over.
    private var timer: LoopTimer?
    private var isBusy = false
    /// Not nil: it is to end once the block under way is taken.
    private var whenCancelled: (() -> Void)?

    private typealias Step = (_ completion: @escaping (Problem?) -> Void) -> Void

    /// The time between two pieces, after which the client counts as gone.
    private static let pauseMax = Interval.minutes(1)

    /// - Parameter first: it may refuse the header before the others see it, and gets the end after them. So a restore
    ///   that is refused changes nothing, and one that is cut short can be run again.
    init(first: any RestoreSink, others: [any RestoreSink], _ node: NodeContext) {
        self.first = first
        self.others = others
        loop = node.loopSet.loops[0]
        timer = LoopTimer(loop: loop) { [unowned self] in close() }
    }

    func expects(_ offset: Int) -> Bool { timer != nil && !isBusy && offset == reader.count }

    /// `completion` gets the JSON of the answer.
    func restorePiece(_ bytes: [UInt8], completion: @escaping (Result<[UInt8], Problem>) -> Void) {
        let blocks: [BackupBlock]
        do throws(BackupError) {
            blocks = try reader.read(bytes.span)
        } catch {
            close()
            return completion(.failure(Problem(.malformedBody, "The backup cannot be used: \(error).")))
        }
        timer?.stop()
        isBusy = true
        var steps: [Step] = []
        for block in blocks {
            for sink in block == .end ? others + [first] : [first] + others {
                steps.append { sink.restoreBlock(block, completion: $0) }
            }
            if block == .end { steps += others.map { $0.finish } }
        }
        run(steps[...]) { [self] problem in
            isBusy = false
            let isDone = blocks.last == .end
            if problem != nil || isDone || whenCancelled != nil { close() } else { timer?.start(after: Self.pauseMax) }
            completion(problem.map { .failure($0) } ?? .success(answer(isDone: isDone)))
            whenCancelled.take()?()
        }
    }

    func cancel(completion: @escaping () -> Void = {}) {
        guard !isBusy else {
            whenCancelled = completion
            return
        }
        close()
        completion()
    }

    private func run(_ steps: ArraySlice<Step>, completion: @escaping (Problem?) -> Void) {
        guard let step = steps.first else { return completion(nil) }
        guard whenCancelled == nil else {
            return completion(Problem(.conflict, "Another restore has begun, or the node is stopping."))
        }
        step { [self] problem in
            guard problem == nil else { return completion(problem) }
            // Most steps end at once, and a piece may have thousands.
            loop.atEndOfTurn { [self] in run(steps.dropFirst(), completion: completion) }
        }
    }

    private func close() {
        guard let timer = timer.take() else { return }
        timer.close()
        for sink in [first] + others { sink.close() }
    }

    private func answer(isDone: Bool) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.member("offset", reader.count)
            json.member("done", isDone)
            for sink in [first] + others { sink.write(to: &json) }
        }
        return json.bytes
    }
}
