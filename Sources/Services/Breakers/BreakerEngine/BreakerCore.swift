package import Cluster
package import Reactor

/// The circuit breakers of a cluster, as one node takes part in them.
///
/// Each breaker is decided by one node: the first present member in the placement order of its name. The others tell
/// the owner what their callers report, and hold its verdicts, so that a caller is always answered at once. Nothing is
/// elected, and each side of a split has an owner; when it heals, the verdict with the highest epoch wins.
///
/// A pure core. Its shell hands over what has happened and performs the directives; `tick` is due every `tickTime`
/// while `isBusy`.
package struct BreakerCore: Sendable {
    package enum Directive: Sendable {
        /// Asks a member; `handleResponse` gets the outcome.
        case ask(UInt64, of: NodeID, [UInt8])
        /// All loops hold this from now on.
        case publish([BreakerStatus])
        /// The state that callers see has changed.
        case changed(BreakerStatus, from: BreakerState)
        /// Callers of this node may take these probes of a half-open epoch.
        case grant(String, epoch: UInt64, [UInt32])
        /// Other nodes lack probes: those that no caller has taken come back by `returnProbes`.
        case withdraw(String)
        /// There is no room for these breakers.
        case forget([String])
    }

    package let own: PeerIdentity
    private let seed: PlacementSeed
    /// Present members that know breakers, this node among them.
    private(set) var members: [NodeID: PeerIdentity]
    private var order: PlacementOrder
    /// By the number of the partition of a breaker's name.
    private var owners: [NodeID] = []
    private var rules = BreakerRules()
    /// Breakers that are kept.
    private var countMax: Int

    var entries: [String: BreakerEntry] = [:]
    /// Those that the next tick has to look at.
    var busy: Set<String> = []
    /// Breakers that only wait for their calls to leave the window. They are busy again once a second.
    var ageing: Set<String> = []
    var agedSecond: UInt64 = 0
    /// Those whose status has changed since it was last published.
    private var unpublished: Set<String> = []
    var directives: [Directive] = []

    var latestToken: UInt64 = 0
    var questions: [UInt64: Question] = [:]

    enum Question: Sendable {
        case reports([(name: String, change: UInt64)])
        case verdicts([String], to: NodeID)
    }

    package static let tickTime = Interval.milliseconds(100)
    /// How often members hear of counts that have changed.
    static let countsTime = Interval.seconds(1)
    /// A node asks for probes of its own accord if callers came within this time.
    static let interestTime = Interval.minutes(5)

    package init(own: PeerIdentity, order: PlacementOrder, seed: PlacementSeed, countMax: Int) {
        self.own = own
        self.order = order
        self.seed = seed
        self.countMax = countMax
        members = [own.id: own]
        setOwners()
    }

    package var isBusy: Bool { !busy.isEmpty || !ageing.isEmpty }
    package var count: Int { entries.count }

    // MARK: Cluster changes

    /// `members`: present ones that know breakers, this node among them.
    package mutating func adopt(
        members: [PeerIdentity], order: PlacementOrder, at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) -> [Directive] {
        let present = Dictionary(uniqueKeysWithValues: members.map { ($0.id, $0) })
        guard present != self.members || order != self.order else { return [] }
        let newcomers = members.filter { self.members[$0.id] != $0 }.map(\.id)
        self.members = present
        self.order = order
        let before = owners
        setOwners()
        for name in entries.keys.sorted() {
            withEntry(name) { core, entry in
                let owner = core.owner(of: entry)
                let hasNewOwner = owner != before[Int(entry.partition.rawValue)] || newcomers.contains(owner)
                core.applyOwnership(&entry, hasNewOwner: hasNewOwner, newcomers: newcomers, at: moment, using: &random)
            }
        }
        return takeDirectives()
    }

    private mutating func setOwners() {
        owners = PartitionID.all.map { partition in
            for index in order.nodeIndexes(of: partition) {
                let node = order.nodes[Int(index)].id
                if members[node] != nil { return node }
            }
            return own.id
        }
    }

    private mutating func applyOwnership(
        _ entry: inout BreakerEntry, hasNewOwner: Bool, newcomers: [NodeID], at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) {
        if owner(of: entry) == own.id {
            if entry.owned == nil { entry.owned = Breaker() }
            entry.owned?.adopt(entry.held, entry.settings, at: moment, using: &random)
            entry.owned?.reopenIfProbesLost(Set(members.values), entry.settings, at: moment, using: &random)
            entry.untold = entry.untold.union(newcomers).intersection(members.keys).subtracting([own.id])
        } else {
            entry.owned = nil
            entry.untold = []
        }
        if hasNewOwner { entry.markUnreported() }
        busy.insert(entry.name)
    }

    func owner(of entry: BreakerEntry) -> NodeID { owners[Int(entry.partition.rawValue)] }

    /// Where a breaker is decided.
    package func owner(of name: String) -> NodeID {
        owners[Int(PartitionID(of: name.utf8.span, seed: seed).rawValue)]
    }

    // MARK: Operator settings

    package mutating func adopt(
        _ rules: BreakerRules, at moment: Moment, using random: inout some RandomNumberGenerator
    ) -> [Directive] {
        self.rules = rules
        let named = Set(rules.overrides.keys).union(rules.settings.keys.filter { !$0.hasSuffix("*") })
        for name in named.sorted() { _ = ensureEntry(name, at: moment.monotonic) }
        for name in entries.keys.sorted() {
            withEntry(name) { core, entry in core.applyRules(to: &entry, at: moment, using: &random) }
        }
        return takeDirectives()
    }

    private mutating func applyRules(
        to entry: inout BreakerEntry, at moment: Moment, using random: inout some RandomNumberGenerator
    ) {
        let settings = rules.settings(of: entry.name)
        let order = rules.overrides[entry.name]
        let override = order?.state == .closed ? nil : order
        if settings != entry.settings || override != entry.override {
            busy.insert(entry.name)
            unpublished.insert(entry.name)
        }
        entry.settings = settings
        entry.override = override

        let closedAt = max(rules.resetAt, order.flatMap { $0.state == .closed ? $0.version : nil } ?? 0)
        guard closedAt > entry.held.epoch else { return }
        // Every node has the same word of the operator, so that all begin the same epoch without asking the owner.
        var verdict = BreakerVerdict()
        verdict.epoch = closedAt
        adoptVerdict(verdict, in: &entry, at: moment.monotonic)
        entry.owned?.adopt(verdict, settings, at: moment, using: &random)
    }

    package mutating func adopt(countMax: Int) -> [Directive] {
        self.countMax = countMax
        while entries.count > countMax, makeRoom() {}
        return takeDirectives()
    }

    // MARK: News from the loops

    package mutating func handleActivity(_ activity: [(name: String, activity: BreakerActivity)], at moment: Moment)
        -> [Directive]
    {
        for (name, activity) in activity {
            guard ensureEntry(name, at: moment.monotonic) else {
                directives.append(.forget([name]))
                continue
            }
            entries[name]?.handleActivity(activity, at: moment.monotonic)
            busy.insert(name)
        }
        return takeDirectives()
    }

    /// Probes that no caller has taken.
    package mutating func returnProbes(_ probes: [UInt32], of name: String, epoch: UInt64) {
        guard entries[name]?.held.epoch == epoch else { return }
        for probe in probes { entries[name]?.settle(probe, .ignored) }
        busy.insert(name)
    }

    // MARK: The table

    /// Lends an entry to `body`, together with the core. The entry is out of the table meanwhile, so `body` must not
    /// touch `entries`. Returns nil for an unknown name.
    @discardableResult
    mutating func withEntry<Value>(_ name: String, _ body: (inout BreakerCore, inout BreakerEntry) -> Value) -> Value? {
        guard var entry = entries.removeValue(forKey: name) else { return nil }
        defer { entries[name] = entry }
        return body(&self, &entry)
    }

    /// Makes sure that there is an entry. False: there is no room for it.
    mutating func ensureEntry(_ name: String, at now: MonotonicTime) -> Bool {
        guard entries[name] == nil else { return true }
        guard entries.count < countMax || makeRoom() else { return false }
        let partition = PartitionID(of: name.utf8.span, seed: seed)
        var entry = BreakerEntry(name: name, partition: partition, settings: rules.settings(of: name), usedAt: now)
        if owner(of: entry) == own.id { entry.owned = Breaker() }
        entries[name] = entry
        busy.insert(name)
        unpublished.insert(name)
        return true
    }

    /// Drops closed breakers that were not used for longest: several at once, so that a flood of new names is no sort
    /// for each. False: there are none.
    private mutating func makeRoom() -> Bool {
        let idle = entries.filter { $0.value.held.state == .closed && $0.value.override == nil }
            .map { (usedAt: $0.value.usedAt, name: $0.key) }.sorted { $0 < $1 }
        let dropped = idle.prefix(max(countMax / 16, 1, entries.count - countMax)).map(\.name)
        guard !dropped.isEmpty else { return false }
        for name in dropped {
            entries[name] = nil
            busy.remove(name)
            ageing.remove(name)
            unpublished.remove(name)
        }
        directives.append(.forget(dropped))
        return true
    }

    // MARK: Verdicts

    /// Takes a verdict if it is newer than the one that is held.
    mutating func adoptVerdict(_ verdict: BreakerVerdict, in entry: inout BreakerEntry, at now: MonotonicTime) {
        let before = entry.held
        guard entry.adoptVerdict(verdict) else { return }
        unpublished.insert(entry.name)
        busy.insert(entry.name)

        guard verdict.state == .halfOpen else { return }
        let isOfInterest = entry.calledAt > .zero && entry.calledAt + Self.interestTime > now
        if before.state != .halfOpen, isOfInterest { entry.need = .ifFree }
        if verdict.lacksProbes, !before.lacksProbes { directives.append(.withdraw(entry.name)) }
    }

    mutating func takeDirectives() -> [Directive] {
        defer { directives = [] }
        guard !unpublished.isEmpty else { return directives }
        var statuses: [BreakerStatus] = []
        for entry in unpublished.sorted().compactMap({ entries[$0] }) {
            let status = BreakerStatus(
                name: entry.name, verdict: entry.held, settings: entry.settings, override: entry.override)
            statuses.append(status)
            guard status.state != entry.announced else { continue }
            directives.append(.changed(status, from: entry.announced))
            entries[entry.name]?.announced = status.state
        }
        unpublished = []
        // Grants belong to verdicts that the loops must know first.
        directives.insert(.publish(statuses), at: 0)
        return directives
    }
}
