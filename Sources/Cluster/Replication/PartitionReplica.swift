package import Cluster

/// One partition on one node: its primary, one of its copies, or a node that holds something of it by accident.
///
/// **Primary** (`reigning`) is whoever the record in force names, in this start of its process. It begins by fetching
/// what others hold (rule 5), then serves; it yields by an offer that its heir must find equal (rule 6), or ends when a
/// better record comes (rules 2, 17). All who should hold the partition *follow*: every write goes to them in one
/// numbered stream on an ordered link, from the moment they are linked. A follower becomes *complete* when it has once
/// found its digest equal to the primary's: the question travels behind the stream, so equality then and an unbroken
/// stream since are equality now (rule 7). A write is answered when every complete copy holds it or is struck from the
/// record, and enough hold it in all (rules 8, 14).
///
/// **Sessions** are the one way in which contents are compared, always asked by the primary: `equalise` for takeover,
/// completeness, migration and anti-entropy, `pull` for nodes that are to keep nothing (rules 5, 17, 18, 20, 21).
///
/// Everybody else waits: for a primary to vanish (rule 4), or to be rid of what it holds (rule 18). After a stall, and
/// after its start, a node mistrusts what it knows: it takes no reign, answers nothing, releases nothing (rule 11).
///
/// No directive leaves a step before all of it is done; the stream is cut into batches there. Rejected: copies that ask
/// by themselves (two sides that decide), acknowledgements per write (cumulative ones cost less and say the same).
package struct PartitionReplica: Sendable {
    package let partition: PartitionID
    let own: CopyID
    let settings: ReplicationSettings
    var now: UInt64
    var wall: UInt64
    var view: ReplicaView
    /// The best that is known here. Nil: none yet.
    package internal(set) var record: PartitionRecord? {
        didSet {
            guard let primary = record?.primary, primary != oldValue?.primary else { return }
            ruledSince = max(now, ruledSince + 1)
            grantedToOthersUntil = grantedUntil
            routeToPrimary = .forward([primary.node])
        }
    }
    /// Kept so that `route` allocates nothing.
    private(set) var routeToPrimary = ReplicaRoute.wait
    /// When the primary became another one, as far as this node knows: monotonic.
    private(set) var ruledSince: UInt64
    /// The highest reign that was ever heard of; the next one is above it.
    var highest = Reign.none
    /// What this node does as primary; nil: it is not.
    var reigning: Reigning?
    var writes = WriteStream()
    /// Nothing is stamped, released or taken over. Ends by `trusted`.
    var isMistrusted = true
    package internal(set) var recent = RecentWrites()
    /// Marks of writes that are perhaps not here yet, by who told them.
    var marksAhead: [NodeID: [WriteMark]] = [:]
    /// What has come of the primary's stream.
    var source: Source?
    /// By sender; see `+Trees`.
    var backlogs: [NodeID: Backlog] = [:]
    var isReplaying = false
    /// By the node that pulls them.
    var lent: [NodeID: LentTree] = [:]
    /// See `+Majority`.
    package internal(set) var structureGrant = StructureGrant()
    /// Until then every node is waited for, unless a whole reign is known (Cache rule 38). Monotonic.
    let reunionEnd: UInt64
    /// The end of the last lease that this node has granted to any primary, and to those before the present one.
    var grantedUntil: UInt64 = 0
    var grantedToOthersUntil: UInt64 = 0
    /// The last time at which this copy held nothing that the primary did not know of: a time of the hybrid clock.
    var confirmedAt: UInt64
    /// Marks up to this time are forgotten.
    var floor: UInt64 = 0
    /// What is held was read from a disk after a crash: see `judgeOvertaken`.
    var isOvertaken = false
    /// Of the last stream, session or offer of this node, in all its reigns: an answer names what it is about by it.
    var lastNumber: UInt64 = 0
    /// The session in which this copy was last asked.
    var askedSession: UInt64 = 0
    /// When the primary is next told that this node holds what is not its own.
    var nextHoldingAt: UInt64 = 0
    /// This copy has no room here: it may be dismissed though it is an owner.
    var isSurrendering = false
    /// This copy was dismissed while its node stops. No peer needs it; it stays for the last snapshot (Cache rule 34).
    var isReleased = false
    /// Nodes that as many other partitions of this loop are being compared with as may be (Cache rule 21): but for a
    /// takeover, which is not to wait, no comparison with them begins. Set by the shell before a step.
    package var busy: Set<NodeID> = []
    /// Those of them that a comparison was due with, as of the last step. The shell has it tick when they have room.
    package internal(set) var postponed: Set<NodeID> = []
    /// To whom a record was sent in answer, and when: two that see different nodes alive would go on for ever.
    var answeredAt: [NodeID: UInt64] = [:]
    /// Something has changed on which it depends who reigns, who follows and who is compared with. Writes and their
    /// acknowledgements, which are most of what comes, change nothing of that.
    var isReviewDue = true
    /// Rises with each review and stall. Other steps change neither the reign nor the comparisons.
    package private(set) var revision: UInt64 = 0
    /// When time has changed it: the next deadline but for those of writes.
    private var reviewAt: UInt64 = 0
    /// Whether what expires or is evicted has to leave a mark (Cache rule 19), as of the last step.
    package private(set) var dropsLeaveMarks = true
    /// What `route` said last of a read and of a write.
    private var lastRoutes: [ReplicaRoute] = []
    private var lastGrant = StructureGrant()
    private var wasFull = false
    var outbox: [ReplicaDirective] = []

    struct Source: Hashable {
        let primary: CopyID
        let link: UInt64
        var last: UInt64
        /// An offer was found equal, and nothing has come since.
        var isReady = false
    }

    static let answerInterval: UInt64 = 100

    /// - Parameter standing: of what the store holds already; nil: it is empty.
    package init(
        partition: PartitionID, own: CopyID, view: ReplicaView, settings: ReplicationSettings = .init(),
        standing: ReplicaStanding? = nil, at moment: Moment
    ) {
        self.partition = partition
        self.own = own
        self.view = view
        self.settings = settings
        now = moment.monotonic
        wall = moment.wall
        ruledSince = moment.monotonic
        reunionEnd = settings.isAfterCleanStop ? moment.monotonic + settings.reunionTime : 0
        confirmedAt = standing?.confirmedAt ?? moment.wall << 16
        floor = standing?.floor ?? 0
        isOvertaken = standing?.isOvertaken ?? false
    }

    /// Takes an empty array for the directives of the next step, which then allocates none.
    package mutating func borrow(outbox spare: inout [ReplicaDirective]) { if outbox.isEmpty { swap(&outbox, &spare) } }

    // MARK: Inputs

    /// Members, their links, the roster or the placement have changed.
    package mutating func viewChanged(
        _ new: ReplicaView, _ store: inout some ReplicaStore & ~Copyable, at moment: Moment
    ) -> [ReplicaDirective] {
        advance(to: moment)
        isReviewDue = true
        view = new
        if let source, view.peer(source.primary.node)?.link != source.link { self.source = nil }
        forgetMarksAhead()
        reviewFollowers()
        return finish(&store)
    }

    /// A record of the partition that is told among members.
    package mutating func learnt(
        _ record: PartitionRecord, _ store: inout some ReplicaStore & ~Copyable, at moment: Moment
    ) -> [ReplicaDirective] {
        advance(to: moment)
        isReviewDue = true
        learn(record, from: nil)
        return finish(&store)
    }

    package mutating func received(
        _ message: ReplicationMessage, from sender: CopyID, _ store: inout some ReplicaStore & ~Copyable,
        at moment: Moment
    ) -> [ReplicaDirective] {
        advance(to: moment)
        precondition(message.partition == partition, "a message for \(message.partition)")
        handle(message, from: sender, &store)
        return finish(&store)
    }

    package mutating func tick(_ store: inout some ReplicaStore & ~Copyable, at moment: Moment) -> [ReplicaDirective] {
        isReviewDue = true
        return flush(&store, at: moment)
    }

    /// Sends what was written since, and answers what can be: at the end of a turn of the loop.
    package mutating func flush(_ store: inout some ReplicaStore & ~Copyable, at moment: Moment) -> [ReplicaDirective] {
        advance(to: moment)
        return finish(&store)
    }

    /// The node's loop stood still: what it knows may be old (Cache rule 11). Before any other input is handled.
    package mutating func stalled(at moment: Moment) -> [ReplicaDirective] {
        advance(to: moment)
        isMistrusted = true
        revision += 1
        noteRoute()
        return take()
    }

    /// Every linked peer has said what it knows, or the time for that is over.
    package mutating func trusted(_ store: inout some ReplicaStore & ~Copyable, at moment: Moment) -> [ReplicaDirective]
    {
        advance(to: moment)
        isReviewDue = true
        isMistrusted = false
        if case .fetching(_, let waiting) = reigning?.phase {
            reigning?.phase = .fetching(until: now + settings.fetchTime, waiting: waiting)
        }
        return finish(&store)
    }

    /// The node's memory is used up far beyond its budget: this copy is to go (Cache rule 22), once its primary has
    /// dismissed it.
    package mutating func surrender(_ store: inout some ReplicaStore & ~Copyable, at moment: Moment)
        -> [ReplicaDirective]
    {
        advance(to: moment)
        isReviewDue = true
        if let record, reigning == nil, view.isAlive(record.primary) {
            isSurrendering = true
            send(.surrender, to: record.primary.node)
        }
        return finish(&store)
    }

    /// When `tick` has something to do that no other input brings about, monotonic milliseconds.
    package var nextDeadline: UInt64 {
        if isMistrusted { return now + settings.compareInterval }
        // What the last step has changed, a copy that it struck for one, may call for more.
        return min(isReviewDue ? now + 1 : max(reviewAt, now + 1), writes.answerAt(now))
    }

    /// When `review` has something to do that no input brings about. Deadlines that have passed were met by the last
    /// one, or wait for another.
    private var nextReview: UInt64 {
        var next = now + settings.compareInterval
        func note(_ time: UInt64?) { if let time, time > now { next = min(next, time) } }
        guard let reigning else {
            note(nextHoldingAt)
            for backlog in backlogs.values { note(backlog.heardAt + settings.partTime) }
            if let record, let since = view.peer(record.primary.node)?.suspectSince {
                note(since + settings.suspectReadTime)
            }
            return next
        }
        note(reigning.nextYieldAt)
        for time in leaseTimes { note(time) }
        if record?.foundation == nil { note(reunionEnd) }
        switch reigning.phase {
        case .fetching(let until, _), .yielding(_, _, let until): note(until)
        case .serving: break
        }
        for session in reigning.sessions { note(session.heardAt + session.patience) }
        for follower in writes.followers { note(follower.since + settings.fillAfter) }
        for peer in view.peers where peer.isLinked {
            note(reigning.retryAt[peer.id])
            note(reigning.comparedAt[peer.id])
        }
        return next
    }

    // MARK: Shared by the parts

    private mutating func advance(to moment: Moment) {
        now = max(now, moment.monotonic)
        wall = moment.wall
        if !postponed.isEmpty { postponed = [] }
    }

    /// All that may follow from an input, in the order in which one thing allows the next.
    private mutating func finish(_ store: inout some ReplicaStore & ~Copyable) -> [ReplicaDirective] {
        recent.forget(before: now - min(now, settings.memoryTime))
        // A handover waits for answers, and marks have to be forgotten.
        if isPrimary, !isInServingPhase || store.markCount > 0 && reigning?.forgetting == nil { isReviewDue = true }
        if now >= reviewAt { isReviewDue = true }
        if !isReviewDue { settlePending() }
        if isReviewDue { review(&store) }
        flush()
        writes.trimLog()
        if wasFull != isFull { noteRoute() }
        return take()
    }

    private mutating func review(_ store: inout some ReplicaStore & ~Copyable) {
        isReviewDue = false
        revision += 1
        judgeOvertaken(&store)
        reviewTrees()
        if !isMistrusted {
            raiseIfUsed()
            takeOverIfDue()
            admitFollowers()
            endFetchingIfDue()
            reviewLease()
            settlePending()
            markUnheard(&store)
            yieldIfDue(&store)
            planSessions(&store)
            forgetMarksIfDue(&store)
            tellHolding(&store)
        }
        dropsLeaveMarks = isPerhapsHeldElsewhere
        reviewAt = nextReview
        noteRoute()
    }

    /// - Parameter reign: of the question that is answered, so that an answer to a former reign counts in no later one;
    ///   nil: the record's.
    mutating func send(
        _ body: ReplicationMessage.Body, to id: NodeID, over kind: LinkKind = .control, in reign: Reign? = nil
    ) {
        let reign = reign ?? record?.reign ?? .none
        outbox.append(.send(ReplicationMessage(partition: partition, reign: reign, body: body), to: id, over: kind))
    }

    func isAlive(_ copy: CopyID) -> Bool { copy == own || view.isAlive(copy) }

    /// Those that should hold the partition while who is there is there: the first of the order that live and stay.
    var owners: [NodeID] {
        var owners: [NodeID] = []
        for id in view.order where owners.count < view.copies {
            let stays = id == own.node ? !view.isLeaving : view.peer(id).map { $0.isPresent && !$0.isLeaving } ?? false
            if stays { owners.append(id) }
        }
        return owners
    }

    private mutating func noteRoute() {
        let routes = [route(isRead: true), route(isRead: false)]
        let access = structureGrant.access(at: wall)
        let isAwaited = access != .soon && access != lastGrant.access(at: wall) && isLeaseWanted
        lastGrant = structureGrant
        guard routes != lastRoutes || isAwaited else { return }
        (lastRoutes, wasFull) = (routes, routes[1] == .full)
        outbox.append(.routeChanged)
    }

    private mutating func take() -> [ReplicaDirective] {
        var directives: [ReplicaDirective] = []
        swap(&directives, &outbox)
        return directives
    }
}
