import Cluster
import Replication

// MARK: - The way of a request

extension CacheNode {
    struct Job {
        enum Origin {
            case client
            case peer(NodeID, ForwardNumber)
            /// A read that came with others; see `ForwardedReads`.
            case reader(NodeID, ForwardNumber, index: Int)
        }

        let head: RequestHead
        let operation: CacheOperation
        let origin: Origin
        /// Monotonic milliseconds.
        let deadline: UInt64
        /// Milliseconds since 1970 by the clock of the node that has the client.
        let givenUpAt: UInt64
    }

    private static let forwardTimeMin: UInt64 = 1_000

    var router: Forwarder.Router {
        { [replicas, partitions] partition, isRead, hops in
            guard let place = partitions.firstIndex(of: partition), !replicas.isEmpty else { return .wait }
            return replicas[place].route(isRead: isRead, hops: hops)
        }
    }

    // MARK: From clients

    func submit(_ operation: CacheOperation) {
        let isStale = staleUntil > 0 && (!isTrusted || now < staleUntil)
        guard !operation.isChange || !isStale else { return news.append(.answered(operation.number, .refused)) }
        if !operation.isChange, ask(operation) { return }
        submit(operation, as: takeNumber())
    }

    /// `deadline`: of a read that was asked another way before.
    func submit(_ operation: CacheOperation, as number: ForwardNumber, until deadline: UInt64? = nil) {
        let deadline = deadline ?? now + max(operation.patience, Self.forwardTimeMin)
        let head = RequestHead(
            partition: operation.partition, id: WriteID(high: own.boot.rawValue, low: requestCount),
            issuedAt: moment.wall, deadline: moment.wall + max(deadline, now) - now, isRead: !operation.isChange,
            acks: operation.acks)
        begin(
            number, Job(head: head, operation: operation, origin: .client, deadline: deadline, givenUpAt: head.deadline)
        )
    }

    func takeNumber() -> ForwardNumber {
        requestCount += 1
        return ForwardNumber(loop: 0, count: requestCount)
    }

    func begin(_ number: ForwardNumber, _ job: Job) {
        jobs[number] = job
        tickSoon()
        perform(
            forwarder.begin(
                number, job.head, isChange: job.operation.isChange,
                key: mutation.letsChangesPass ? nil : job.operation.key, bytes: 48, deadline: job.deadline, now: now,
                route: router))
    }

    // MARK: From peers

    func receivedExchange(_ payload: [UInt8], from peer: NodeID) {
        guard let messages = try? ExchangeCodec.decode(payload.span) else { return }
        for message in messages {
            switch message {
            case .request(let request): take(request, from: peer)
            case .answer(let answer): perform(forwarder.answered(answer, by: peer, now: now, route: router))
            case .reads(let reads): received(reads, from: peer)
            case .readAnswers(let answers): received(answers, from: peer)
            }
        }
    }

    private func take(_ request: ForwardedRequest, from peer: NodeID) {
        var head = request.head
        let givenUpAt = head.deadline
        head.deadline = mutation.deadline(head.deadline, now: moment.wall)
        guard ForwardDeadline.allows(head.deadline, now: moment.wall, hops: head.hops) else {
            return answer(.refused(.late), to: peer, request.number)
        }
        guard let operation = try? CacheOperation(request.work.bytes) else {
            return answer(.refused(.unreadable), to: peer, request.number)
        }
        guard !operation.isChange || ForwardDeadline.allowsChange(head.deadline, now: moment.wall) else {
            return answer(.refused(.late), to: peer, request.number)
        }
        let time = head.deadline - moment.wall
        begin(
            takeNumber(),
            Job(
                head: head, operation: operation, origin: .peer(peer, request.number), deadline: now + time,
                givenUpAt: givenUpAt))
    }

    func lost(_ peer: NodeID) {
        askAnotherWay(bundles.lost(peer))
        perform(forwarder.lost(peer, now: now, route: router))
    }

    func unsent(_ payload: [UInt8], to peer: NodeID) {
        guard let messages = try? ExchangeCodec.decode(payload.span) else { return }
        var numbers: [ForwardNumber] = []
        for message in messages {
            switch message {
            case .request(let request): numbers.append(request.number)
            case .reads(let reads): askAnotherWay(bundles.unsent(reads.number))
            case .answer, .readAnswers: break
            }
        }
        perform(forwarder.unsent(numbers, to: peer, now: now, route: router))
    }

    // MARK: Directives

    /// The first call that adds to them performs all, in their order.
    func perform(_ new: [Forwarder.Directive]) {
        directives += new
        guard !isPerforming else { return }
        isPerforming = true
        var next = 0
        while next < directives.count {
            switch directives[next] {
            case .send(let number, let peer): send(number, to: peer)
            case .execute(let number): execute(number)
            case .finish(let number, let ending): finish(number, ending)
            }
            next += 1
        }
        directives.removeAll(keepingCapacity: true)
        isPerforming = false
    }

    private func send(_ number: ForwardNumber, to peer: NodeID) {
        guard let job = jobs[number] else { return }
        var head = job.head
        head.hops += 1
        if let deadline = forwarder.deadline(of: number), deadline < job.deadline {
            head.deadline -= job.deadline - deadline
        }
        let work = ForwardedWork(kind: .commands, bytes: job.operation.bytes)
        post(.request(ForwardedRequest(number: number, head: head, work: work)), to: peer)
    }

    private func answer(_ result: ForwardResult, to peer: NodeID, _ number: ForwardNumber) {
        post(.answer(ForwardedAnswer(number: number, result: result)), to: peer)
    }

    func post(_ message: ExchangeMessage, to peer: NodeID) {
        exchanges.append((peer, ExchangeCodec.encode(message)))
    }

    func flushExchanges() {
        sendReads()
        guard !exchanges.isEmpty else { return }
        for peer in Set(exchanges.map(\.peer)).sorted() {
            for frame in ExchangeCodec.pack(exchanges.filter { $0.peer == peer }.map(\.message)) {
                messages.append(PeerMessage(.exchange, frame.payload, to: peer, over: frame.kind))
            }
        }
        exchanges.removeAll(keepingCapacity: true)
    }

    private func finish(_ number: ForwardNumber, _ ending: Forwarder.Ending) {
        guard let job = jobs.removeValue(forKey: number) else { return }
        switch job.origin {
        case .client: news.append(.answered(job.operation.number, CacheAnswer(ending)))
        case .peer(let peer, let number):
            // Who gave up is told nothing.
            if case .answered(let result) = ending { answer(result, to: peer, number) }
        case .reader(let peer, let number, let index): answer(ending, to: peer, number, index: index)
        }
    }

    func tickSoon() { nextTickAt = nextTickAt ?? now + Forwarder.tickInterval }

    func tickRequests() {
        guard let due = nextTickAt, now >= due else { return }
        askAnotherWay(bundles.tick(now: now))
        perform(forwarder.tick(now: now, route: router))
        nextTickAt = forwarder.isEmpty && bundles.isEmpty ? nil : now + Forwarder.tickInterval
    }

    // MARK: Doing it here

    private func execute(_ number: ForwardNumber) {
        guard let job = jobs[number], let place = place(of: job.head.partition) else { return }
        guard ForwardDeadline.allows(job.head.deadline, now: moment.wall, hops: job.head.hops) else {
            return done(number, .refused(.late))
        }
        if let acks = job.head.acks, Int(acks) > replicas[place].copiesMax {
            return done(number, .refused(.tooFewNodes))
        }
        if job.operation.isChange, forwarder.mayStand(number) {
            switch replicas[place].recent.answer(to: job.head.id, issuedAt: job.head.issuedAt) {
            case .unknown: break
            case .forgotten: return done(number, .refused(.forgotten))
            case .done(let remembered):
                guard let outcome = try? CacheOutcome(remembered) else { return done(number, .refused(.forgotten)) }
                return commit(number, job, outcome, nil, at: place)
            }
        }
        let wall = moment.wall
        var clock = clock
        let (outcome, entry) = job.operation.run(on: stores[place], now: wall) { clock.stamp(now: wall) }
        self.clock = clock
        guard job.operation.isChange else { return done(number, .done(stamped(outcome, at: place, copies: 1))) }
        if let entry {
            let before = stores[place].held[entry.keyHash]?.version
            _ = stores[place].apply(entry)
            news.append(
                .executed(job.operation.number, deadline: job.givenUpAt, entry.version, over: before))
        }
        commit(number, job, outcome, entry, at: place)
    }

    private func commit(
        _ number: ForwardNumber, _ job: Job, _ outcome: CacheOutcome, _ entry: ReplicaEntry?, at place: Int
    ) {
        guard replicas[place].isServing else { return done(number, .reroute) }
        lastToken += 1
        let token = WriteToken(rawValue: lastToken)
        waiting[token] = (number, outcome)
        let id = job.head.id
        let entries = entry.map { [$0] } ?? []
        let mark = WriteMark(
            id: id, executedAt: moment.wall, outcome: outcome.bytes, touched: TouchedKey(entries))
        let record =
            entries.isEmpty && replicas[place].knows(id)
            ? replicas[place].repetition(of: id, stores[place]) : ReplicaRecord(entries: entries, mark: mark)
        replicas[place].wrote(record, token: token, demand: demand(of: number, job), at: moment)
        note(dirty: place)
        if mutation.answersAtOnce { ended.append((token, .held(copies: 2))) }
    }

    /// Explicit copies are waited for as long as whoever asked can still be told.
    private func demand(of number: ForwardNumber, _ job: Job) -> AckDemand {
        guard let acks = job.head.acks, acks > 0 else { return .usual }
        let margin = job.head.hops > 0 ? ForwardDeadline.margin : 2 * Forwarder.tickInterval
        let deadline = forwarder.deadline(of: number) ?? job.deadline
        return .copies(Int(acks), deadline: max(now + 1, deadline - min(deadline, margin)))
    }

    func stamped(_ outcome: CacheOutcome, at place: Int, copies: Int) -> WorkOutcome {
        WorkOutcome(
            bytes: outcome.bytes, holding: UInt8(clamping: copies), wanted: UInt8(clamping: core.view?.copies ?? 1),
            isPartial: replicas[place].record?.isPartial ?? false)
    }

    private func done(_ number: ForwardNumber, _ result: ForwardResult) {
        perform(forwarder.executed(number, result, now: now, route: router))
    }

    /// Those whose changes may be answered, or must not be; and those that may now go another way.
    func tellRequests() {
        while !ended.isEmpty || !rerouted.isEmpty {
            let (ended, rerouted) = (ended, rerouted)
            (self.ended, self.rerouted) = ([], [])
            for item in ended {
                guard let (number, outcome) = waiting.removeValue(forKey: item.token), let job = jobs[number],
                    let place = place(of: job.head.partition)
                else { continue }
                switch item.end {
                case .held(let copies):
                    if outcome.isWritten { news.append(.held(job.operation.number, outcome.version, copies: copies)) }
                    done(number, .done(stamped(outcome, at: place, copies: copies)))
                case .refused(.notEnoughCopies): done(number, .refused(.notEnoughCopies))
                case .refused(.reignLost): done(number, .reroute)
                }
            }
            for place in rerouted {
                askAnotherWay(bundles.routeChanged(partitions[place]) { router(partitions[place], true, 0) })
                perform(forwarder.routeChanged(partitions[place], now: now, route: router))
            }
        }
    }
}

extension CacheAnswer {
    init(_ ending: Forwarder.Ending) {
        switch ending {
        case .answered(.done(let work)):
            guard let outcome = try? CacheOutcome(work.bytes) else { preconditionFailure("an outcome of \(work)") }
            self = .done(outcome, copies: Int(work.holding), isPartial: work.isPartial)
        case .answered(.refused(.tooFewNodes)), .answered(.refused(.late)), .answered(.refused(.full)),
            .answered(.refused(.unreadable)), .answered(.refused(.tooLong)), .full, .stale, .outside,
            .unanswered(mayStand: false):
            self = .refused
        case .answered(.refused(.notEnoughCopies)), .answered(.refused(.forgotten)), .answered(.reroute),
            .unanswered(mayStand: true):
            self = .unknown
        }
    }
}
