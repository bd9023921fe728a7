import Cluster
import Reactor
import Replication
import TestSupport

/// A forwarder with a scripted host. Each input returns what came of it. Requests are named by their order, from 1.
class ForwarderBench: ForwarderHost, ReplicaService {
    static let (a, b, c) = (NodeID("a")!, NodeID("b")!, NodeID("c")!)
    /// Sends the requests that have hops.
    static let asker = NodeID("asker")!
    static let partition = PartitionID(rawValue: 5)
    static let done = ForwardResult.done(WorkOutcome(bytes: [1]))

    enum Event: Equatable {
        case send(Int, to: NodeID)
        case execute(Int)
        case finish(Int, Forwarder.Ending)
    }

    private final class Named: Work {
        let name: Int
        let traits: WorkTraits
        unowned let bench: ForwarderBench

        init(_ name: Int, _ traits: WorkTraits, _ bench: ForwarderBench) {
            (self.name, self.traits, self.bench) = (name, traits, bench)
        }

        func prepareToSend() -> ForwardedWork.Kind? { bench.isTooLong ? nil : .commands }

        var isHeavy: Bool { bench.isHeavy }

        var needsContents: Bool { bench.needsContents }

        func write(to writer: inout WireWriter) { writer.append(UInt32(name)) }

        func run(as number: ForwardNumber) {
            bench.numbers[name] = number
            bench.runs.append(.execute(name))
            guard let runsAtOnce = bench.runsAtOnce else { return }
            bench.recordBytes = runsAtOnce(name)
            bench.forwarder.handleOutcome(number, [1])
        }

        func finish(_ ending: Forwarder.Ending) {
            bench.finishes.append(.finish(name, ending))
            bench.whenFinished?()
        }
    }

    let forwarder: Forwarder
    /// A seeded bug: as a primary, it runs a request whose predecessor has not run.
    var ignoresPredecessors = false
    var fitsLine = false
    var readLine: ReadLine?
    var areClean = false
    var client: ClientPresence?
    var durableAccess = DurableAccess.served
    var routes: [PartitionID: (read: ReplicaRoute, write: ReplicaRoute)] = [:]
    var now: MonotonicTime = 1_000
    /// The wall clock minus `now`.
    var wallOffset: Interval = 1_700_000_000_000
    var (isStale, isOutside, isAlone, isSolo) = (false, false, false, false)
    var (isReserved, isCongested, isTooLong, isHeavy) = (false, false, false, false)
    var (mayLackEntries, needsContents) = (false, false)
    var cacheAccess: (_ arrival: Moment) -> CacheAccess = { _ in .open }
    var arePlainReads = false
    var remembered = RecentWrites.Answer.unknown
    /// The size of the next write's record.
    private var recordBytes = 0
    /// If set, work is done as soon as it runs, and its record has as many bytes as this returns for its name.
    var runsAtOnce: ((Int) -> Int)?
    var whenFinished: (() -> Void)?
    weak var observer: (any ReplicaObserver)?
    let copiesWanted = 1

    /// As each request was last sent.
    private(set) var heads: [Int: RequestHead] = [:]
    private(set) var commits: [(outcome: [UInt8], demand: AckDemand)] = []
    /// For each reply that was held, whether it may overtake.
    private(set) var overtakings: [Bool] = []
    /// Messages to `asker`.
    private(set) var answers: [ForwardMessage.Body] = []
    private var numbers: [Int: ForwardNumber] = [:]
    private var (runs, finishes): ([Event], [Event]) = ([], [])
    private var arriving: Named?
    private var count = 0

    init(idHigh: UInt64 = 1) {
        forwarder = Forwarder(loop: 0, of: 1, firstID: WriteID(high: idHigh, low: 0))
        forwarder.connect(host: self, replicas: self)
    }

    func isStale(since arrival: MonotonicTime) -> Bool { isStale }

    func setRoute(_ route: ReplicaRoute, of partition: PartitionID = partition) { routes[partition] = (route, route) }

    // MARK: Inputs

    func begin(
        _ partition: PartitionID = partition, isRead: Bool = false, isChange: Bool = false, key: UInt64? = nil,
        acks: UInt8? = nil, hops: UInt8 = 0, bytes: Int = 10, time: Interval = 5_000, isPatient: Bool = false
    ) -> [Event] {
        count += 1
        let work = Named(
            count, WorkTraits(isChange: isChange, byteCount: bytes, orderedKey: key, fitsLine: fitsLine), self)
        guard hops > 0 else {
            forwarder.submit(
                partition, isRead: isRead, acks: acks, time: time, isPatient: isPatient, client: client,
                readLine: readLine, work)
            return events()
        }
        arriving = work
        var head = RequestHead(
            partition: partition, id: WriteID(high: 2, low: UInt64(count)), issuedAt: moment.wall,
            deadline: moment.wall + time, isRead: isRead, acks: acks, hops: hops)
        if isPatient { head.patience = ForwardDeadline.patience }
        let number = ForwardNumber(loop: 0, count: UInt64(count))
        return receive(from: Self.asker) { ForwardCodec.write(number, head, .commands, to: &$0) { _ in } }
    }

    func receive(from peer: NodeID, _ write: (inout WireWriter) -> Void) -> [Event] {
        var writer = WireWriter()
        write(&writer)
        let payload = writer.bytes
        forwarder.handleMessages(try! ForwardCodec.decode(payload.span), in: payload.span, from: peer)
        return events()
    }

    func answer(_ name: Int, _ result: ForwardResult, by peer: NodeID) -> [Event] {
        receive(from: peer) { ForwardCodec.write(numbers[name]!, result, to: &$0) }
    }

    func ran(_ name: Int, _ outcome: [UInt8] = [1]) -> [Event] {
        forwarder.handleOutcome(numbers[name]!, outcome)
        return events()
    }

    func end(_ name: Int, _ end: WriteEnd) -> [Event] {
        forwarder.writeEnded(WriteToken(rawValue: numbers[name]!.rawValue), end)
        return events()
    }

    func unsent(_ name: Int, to peer: NodeID) -> [Event] {
        forwarder.handleUnsent([numbers[name]!], to: peer)
        return events()
    }

    func lose(_ peer: NodeID) -> [Event] {
        forwarder.handleLinkLost(peer)
        return events()
    }

    func link(_ linked: [ForwardPeers.Peer], absent: [NodeID] = []) -> [Event] {
        forwarder.adopt(ForwardPeers(linked: linked, absent: absent))
        return events()
    }

    /// Nil: `routes` is already changed.
    func changeRoute(to route: ReplicaRoute?, of partition: PartitionID = partition) -> [Event] {
        if let route { setRoute(route, of: partition) }
        forwarder.routesChanged([partition])
        return events()
    }

    func tick(after time: Interval) -> [Event] {
        now += time
        _ = forwarder.tick()
        return events()
    }

    /// Endings first, then runs, then sends.
    private func events() -> [Event] {
        var sends: [Event] = []
        for frame in forwarder.takeOutput() {
            let payload = frame.payload
            for message in try! ForwardCodec.decode(payload.span) {
                guard case .request(let head, _) = message.body else {
                    answers.append(message.body)
                    continue
                }
                let name = payload[message.content].reversed().reduce(0) { $0 << 8 | Int($1) }
                (numbers[name], heads[name]) = (message.number, head)
                sends.append(.send(name, to: frame.to))
            }
        }
        defer { (runs, finishes) = ([], []) }
        return finishes + runs + sends
    }

    // MARK: Host and replicas

    var moment: Moment {
        Moment(monotonic: now, wall: WallTime(milliseconds: now.milliseconds + wallOffset.milliseconds))
    }

    func work(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, _ head: RequestHead) -> any Work { arriving! }
    func plainRead(_ kind: ForwardedWork.Kind, _ bytes: Span<UInt8>, of partition: PartitionID) -> PlainRead? {
        arePlainReads ? PlainRead(kind, keyStart: 0) : nil
    }

    func run(_ read: PlainRead, in bytes: Span<UInt8>, into writer: inout WireWriter) {
        writer.append(true)
    }

    func awaitsReservation(of partition: PartitionID) -> Bool { isReserved }
    func isCongested(_ peer: NodeID) -> Bool { isCongested }
    func flushAtEndOfTurn() {}
    func startTicking() {}

    func route(_ partition: PartitionID, isRead: Bool, hops: Int) -> ReplicaRoute {
        let found = routes[partition] ?? (.wait, .wait)
        let route = isRead ? found.read : found.write
        if case .forward = route, hops >= PartitionReplica.hopsMax { return .wait }
        return route
    }

    func answer(to id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> RecentWrites.Answer { remembered }

    func isUnknown(_ id: WriteID, issuedAt: WallTime, _ partition: PartitionID) -> Bool {
        !ignoresPredecessors && answer(to: id, issuedAt: issuedAt, partition) == .unknown
    }

    func commit(_ partition: PartitionID, id: WriteID, outcome: [UInt8], demand: AckDemand, token: WriteToken) -> Int {
        numbers[count] = numbers[count] ?? ForwardNumber(rawValue: token.rawValue)
        commits.append((outcome, demand))
        return recordBytes
    }

    func cacheAccess(of partition: PartitionID, since arrival: Moment?) -> CacheAccess {
        cacheAccess(arrival ?? moment)
    }

    var inputMoment: Moment { moment }

    func mayLackEntries(in partition: PartitionID) -> Bool { mayLackEntries }
    func hasWholeContents(of partition: PartitionID) -> Bool { !mayLackEntries }
    func commitDrops() {}
    func durableAccess(of partition: PartitionID) -> DurableAccess { durableAccess }
    func beginRequest(in partition: PartitionID) {}
    func isClean(_ partition: PartitionID) -> Bool { areClean }
    func confirm(_ partition: PartitionID, bytes: Int, mayOvertake: Bool, token: WriteToken) {
        overtakings.append(mayOvertake)
    }
    func holdsReadLease(_ partition: PartitionID) -> Bool { false }
    func holds(_ partition: PartitionID) -> Bool { true }
    func copiesMax(_ partition: PartitionID) -> Int { 2 }
    func isPartial(_ partition: PartitionID) -> Bool { false }
}
