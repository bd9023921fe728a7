import CacheEngine
import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport

/// A `DurableNode` and a `JobProcess` in one process. Like `JobForwarder`, it takes calls to the log's leader.
struct DurableProcess: SimulatedProcess {
    typealias Configuration = RaftProcess.Configuration

    let node: DurableNode
    private(set) var log: JobProcess
    /// The news of `log` that is not about calls.
    var news: [JobProcess.News] = []
    private let database: DatabaseID
    private let mutant: Mutant?
    private var random: SeededRandom
    /// The node's latest call, and its checks for clean reads. It ignores the answers to earlier calls.
    private var pending: [Call] = []
    /// The member that gave the last answer, for a node without a copy of the log.
    private var lastLeader: RaftMember?
    /// The senders of the calls that `log` is working on, by the numbers of their attempts.
    private var callers: [UInt64: RaftMember] = [:]
    /// For `Mutant.rewriteStaleEpoch`: the highest epoch in any answer of this copy.
    private var latestEpoch: UInt64 = 0

    private struct Call {
        /// Nil for a check for clean reads.
        let ticket: UInt64?
        let request: DurableLogRequest
        let failsAt: MonotonicTime
        var sendAt = MonotonicTime.zero
        var attempt: (number: UInt64, member: RaftMember)?
    }

    /// The delay before a call is sent again: after "ask the leader", and without any answer.
    private static let retryTime: Interval = 50
    private static let silenceMax: Interval = 2_500
    /// A real page ends at 512 KiB, which no log here reaches.
    private static let pageChunks = 1...40

    init(_ start: ProcessStart<Configuration>) {
        var start = start
        random = SeededRandom(seed: start.random.next())
        mutant = start.configuration.mutant
        database = start.configuration.database
        node = DurableNode(database, machine: start.machine, mutant: mutant, using: &random)
        log = JobProcess(start)
    }

    mutating func handle(_ event: ProcessEvent<Configuration>, at moment: Moment, calls: inout [SystemCall]) {
        // Clients put their requests into `node.requests`, and `asked` only wakes the process.
        if case .asked = event {} else { log.handle(event, at: moment, calls: &calls) }
        if case .terminate = event { return }
        repeat {
            while !log.news.isEmpty { handleNews(log.news.removeFirst(), at: moment, calls: &calls) }
            while let index = pending.firstIndex(where: { $0.failsAt <= moment.monotonic }) {
                finish(index, .timedOut, at: moment)
            }
            let failsAt = moment.monotonic + DurableLogRequest.time
            if let (ticket, request) = node.nextCall(at: moment) {
                pending.removeAll { $0.ticket != nil }
                pending.append(Call(ticket: ticket, request: request, failsAt: failsAt))
            }
            if let check = node.core.nextCheck() { pending.append(Call(ticket: nil, request: check, failsAt: failsAt)) }
            checkInvariants()
            for index in pending.indices { sendIfDue(index, at: moment.monotonic, calls: &calls) }
        } while !log.news.isEmpty
        calls.append(.wake(at: pending.reduce(min(log.wakeAt, node.tickAt)) { min($0, $1.sendAt, $1.failsAt) }))
    }

    private mutating func handleNews(_ news: JobProcess.News, at moment: Moment, calls: inout [SystemCall]) {
        switch news {
        case .heard(.call(let number, let bytes), let caller):
            callers[number] = caller
            log.handle(.asked(number.littleEndianBytes + tampered(bytes)), at: moment, calls: &calls)
        case .answered(let number, var answer):
            guard let caller = callers.removeValue(forKey: number) else { return }
            if case .durable(var page) = answer {
                page.chunks = Array(page.chunks.prefix(.random(in: Self.pageChunks, using: &random)))
                (answer, latestEpoch) = (.durable(page), max(latestEpoch, page.state.epoch))
            }
            log.send(.reply(number, answer), to: caller, calls: &calls)
        case .heard(.reply(let number, let answer), let member):
            guard let index = pending.firstIndex(where: { $0.attempt?.number == number }) else { return }
            lastLeader = answer == nil ? nil : member
            switch answer {
            case nil: pending[index].sendAt = moment.monotonic + Self.retryTime
            case .durable(let answer): finish(index, .answer(answer), at: moment)
            default: finish(index, .refused, at: moment)
            }
        default: self.news.append(news)
        }
    }

    private mutating func finish(_ index: Int, _ reply: DurableLogReply, at moment: Moment) {
        let call = pending.remove(at: index)
        if let ticket = call.ticket {
            node.answered(ticket, call.request, reply, at: moment)
        } else {
            node.answered(check: call.request, reply)
        }
        checkInvariants()
    }

    private mutating func checkInvariants() {
        do { try node.core.checkInvariants() } catch { news.append(.broken(error)) }
    }

    private mutating func sendIfDue(_ index: Int, at now: MonotonicTime, calls: inout [SystemCall]) {
        var call = pending[index]
        // A copy that was removed from the log goes on naming its last leader.
        let leader = log.isMeantToHaveCopy ? log.replica?.raft.softState.leader : nil
        guard call.sendAt <= now || leader != nil && leader != call.attempt?.member else { return }
        if call.attempt != nil { lastLeader = nil }
        let member = leader ?? lastLeader ?? (log.peers + [log.own]).randomElement(using: &random)!
        let (number, body) = (random.next() as UInt64, DurableLogCall(database: database.shown.value, call.request))
        (call.attempt, call.sendAt) = ((number, member), now + Self.silenceMax)
        pending[index] = call
        let bytes =
            call.request.isChange ? JobEntry(.durable(body), id: nil).bytes : JobProcess.bytes(of: .durable(body))
        log.send(.call(number, bytes), to: member, calls: &calls)
    }

    private func tampered(_ bytes: [UInt8]) -> [UInt8] {
        guard mutant == .rewriteStaleEpoch, case .durable(let call) = (try? JobEntry(reading: bytes.span))?.command,
            case .append(var append) = call.request
        else { return bytes }
        append.epoch = max(append.epoch, latestEpoch)
        return JobEntry(.durable(DurableLogCall(database: call.database, .append(append))), id: nil).bytes
    }
}
