import Cluster
import JobEngine
import Reactor
import TestSupport

/// One of two nodes that the shipping `LinkTable` joins. The first is a `LeaseLeader`. The second has workers that
/// never poll, and sends their requests through the shipping `JobRequestTable`.
///
/// A message is the number of a request and that of a job. Job 0 asks for a lease, and any other is completed.
struct LeaseProcess: SimulatedProcess {
    typealias Configuration = Mutant?

    enum Order: UInt8 {
        case enqueue
        /// The control connection breaks at this end, and the other end hears nothing of it.
        case breakLink
        /// The messages that arrived on broken connections are delivered after all, as by a slow relay.
        case deliverLate
    }

    private static let workers = 3

    private(set) var leader: LeaseLeader?
    private let mutant: Mutant?
    private let peer: NodeID
    private var random: SeededRandom
    private var links: LinkTable
    private var transport = ClusterTransport()
    private var inbox: [ClusterProcess.Input] = []
    private var broken: Set<SocketID> = []
    private var late: [[UInt8]] = []
    private var requests = JobRequestTable()
    /// By request, the job that it names.
    private var jobs: [UInt64] = []
    private var calls: [SystemCall] = []
    private var moment: Moment

    init(_ start: ProcessStart<Configuration>) {
        mutant = start.configuration
        random = start.random
        moment = start.moment
        peer = ClusterLayout.id(of: 1 - start.machine)
        leader = start.machine == 0 ? LeaseLeader(mutant) : nil
        let own = PeerIdentity(
            id: ClusterLayout.id(of: start.machine), uid: NodeUID(high: 0, low: random.next()),
            boot: BootID(wall: start.moment.wall, after: nil, using: &random))
        links = LinkTable(own: own, roster: ClusterLayout.roster(0..<2))
    }

    private var now: MonotonicTime { moment.monotonic }

    mutating func handle(_ event: ProcessEvent<Configuration>, at moment: Moment, calls: inout [SystemCall]) {
        self.moment = moment
        switch event {
        case .started: start()
        case .timer:
            inbox.append(.link(.tick))
            perform(requests.tick(at: now))
        case .accepted(let socket): transport.accepted(socket, into: &inbox)
        case .connected(let socket): transport.connected(socket, into: &inbox)
        case .dialFailed(let socket, let outcome): transport.dialFailed(socket, outcome, into: &inbox)
        case .closed(let socket, let reason): transport.closed(socket, reason, into: &inbox)
        case .received(let socket, let bytes): received(bytes, from: socket)
        case .asked(let bytes): executeOrder(Order(rawValue: bytes[0])!)
        case .congested, .drained, .persisted, .reload, .terminate: break
        }
        work()
        for (request, job) in leader?.answers ?? [] { _ = send(request, job) }
        leader?.answers = []
        calls += self.calls + [.wake(at: min(links.nextDeadline, now + 50))]
        self.calls = []
    }

    private mutating func start() {
        perform(links.start(at: moment))
        guard leader == nil else { return }
        perform(requests.changed([.leader(peer)]))
        for _ in 0..<Self.workers { begin(job: 0) }
    }

    private mutating func executeOrder(_ order: Order) {
        switch order {
        case .enqueue: leader?.enqueue(at: moment.monotonic)
        case .breakLink:
            guard let socket = links.peer(peer).flatMap(links.connectionNumber).map(SocketID.init) else { return }
            broken.insert(socket)
            inbox.append(.link(.closed(socket.connection, .reset)))
        case .deliverLate: while let message = late.popLast() { handleMessage(message) }
        }
    }

    private mutating func received(_ bytes: [UInt8], from socket: SocketID) {
        transport.received(bytes, from: socket)
        while let input = transport.nextInput(from: socket) {
            if !broken.contains(socket) {
                inbox.append(.link(input))
                work()
            } else if case .received(_, let frame) = input, frame.type == .jobs, Bool.random(using: &random) {
                late.append(frame.payload)
            }
        }
    }

    private mutating func work() {
        while !inbox.isEmpty {
            guard case .cluster(.link(let input)) = inbox.removeFirst() else { continue }
            perform(links.step(input, at: moment, using: &random))
        }
    }

    private mutating func perform(_ directives: [LinkDirective]) {
        for directive in directives {
            switch directive {
            case .dial(let connection, _, .control):
                calls.append(.dial(connection.socket, machine: ClusterLayout.machine(of: peer)))
            case .write(let connection, let frame, let frameClass):
                transport.write(frame, frameClass, to: connection.socket, calls: &calls, into: &inbox)
            case .close(let connection, let isAfterWriting):
                transport.close(connection.socket, isAfterWriting: isAfterWriting, calls: &calls)
            case .replaced where mutant == .ignoreReplacedLinks: break
            case .down, .replaced: requests.handleLinkLost(peer, at: now)
            case .deliver(_, _, let frame): handleMessage(frame.payload)
            // The end of a bulk link would give a break away.
            case .dial(let connection, _, .bulk): inbox.append(.link(.dialFailed(connection, .timedOut)))
            case .up, .dialRefused, .undelivered, .rejected: break
            }
        }
    }

    // MARK: Requests

    private mutating func begin(job: UInt64) {
        jobs.append(job)
        perform(
            requests.begin(UInt64(jobs.count - 1), JobPartitionID(rawValue: 0), bytes: 0, deadline: .never, at: now))
    }

    private mutating func perform(_ directives: [JobRequestDirective]) {
        for case .send(let request, _) in directives where !send(request, jobs[Int(request)]) {
            requests.handleUnsent(request, at: now)
        }
    }

    private mutating func send(_ request: UInt64, _ job: UInt64) -> Bool {
        let frame = Frame(type: .jobs, payload: request.littleEndianBytes + job.littleEndianBytes)
        guard let write = links.write(frame, to: peer, .control, .request, at: moment) else { return false }
        perform([write])
        return true
    }

    private mutating func handleMessage(_ message: [UInt8]) {
        let request = UInt64(littleEndian: message)
        let job = UInt64(littleEndian: Array(message[8...]))
        if leader == nil {
            if requests.acceptAnswer(request, by: peer) { begin(job: job) }
        } else if job == 0 {
            leader?.lease(request, at: moment.monotonic)
        } else {
            leader?.complete(job, request: request, at: moment.monotonic)
        }
    }
}
