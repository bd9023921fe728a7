import Cluster
import Raft
import Reactor
import Simulator
import TestSupport

/// Members of a group on a bench: time stands still, nothing is delivered and nothing gets to a disk unless a test says
/// so.
struct RaftBench {
    struct Member {
        let identity: RaftMember
        /// Nil: it has crashed.
        var core: RaftCore?
        var store: RaftStore
        /// On their way to the disk.
        var writes: [RaftWrite] = []
        /// Its disk keeps it waiting: writes are done only by `sync`.
        var isSlow = false
        /// The seed of the last start.
        var seed: UInt64
        var reads: [RaftReads] = []
        var faults: [RaftFault] = []
    }

    struct Letter: Equatable {
        let from: RaftMember
        let to: RaftMember
        let message: RaftMessage
    }

    var members: [Member] = []
    /// The messages in flight.
    var wire: [Letter] = []
    var now: MonotonicTime = 1_000
    let settings: RaftSettings

    static func member(_ name: String, life: UInt64 = 1) -> RaftMember {
        RaftMember(id: NodeID(name)!, uid: NodeUID(high: 0, low: life))
    }

    init(settings: RaftSettings = RaftSettings()) { self.settings = settings }

    /// `voters` begin a group together, with empty logs.
    init(voters: [String], settings: RaftSettings = RaftSettings()) {
        self.init(settings: settings)
        let group = RaftMembers(voters: voters.map { Self.member($0) })
        for member in group.voters { add(member, RaftStore(RaftMachine(members: group))) }
    }

    /// Three voters, one of which leads.
    static func led(by leader: String, settings: RaftSettings = RaftSettings()) -> RaftBench {
        var bench = RaftBench(voters: ["n1", "n2", "n3"], settings: settings)
        bench.timeOut(leader)
        bench.deliver()
        return bench
    }

    mutating func add(_ identity: RaftMember, _ store: RaftStore) {
        members.append(Member(identity: identity, store: store, seed: UInt64(members.count + 1)))
        start(identity.id.text)
    }

    subscript(name: String) -> Member {
        get { members[memberIndex(name)] }
        _modify { yield &members[memberIndex(name)] }
    }

    private func memberIndex(_ name: String) -> Int { members.lastIndex { $0.identity.id.text == name }! }

    var leaders: [String] { members.filter { $0.core?.role == .leader }.map(\.identity.id.text) }

    /// With the data directories that the nodes have now.
    func target(_ names: String..., leader: String? = nil) -> RaftTarget {
        let uids = members.map { ($0.identity.id, $0.identity.uid) }
        return RaftTarget(
            nodes: names.map { NodeID($0)! }, leader: leader.map { NodeID($0)! },
            uids: Dictionary(uids) { _, latest in latest })
    }

    // MARK: Events

    mutating func start(_ name: String) {
        let index = memberIndex(name)
        members[index].core = RaftCore(
            own: members[index].identity, logID: 1, stored: members[index].store.stored, settings: settings,
            seed: members[index].seed, at: now)
        work(index)
        let identity = members[index].identity
        for other in members.indices where members[other].core != nil && other != index {
            // It has other links now.
            members[other].core!.linkLost(to: identity, isReset: false, at: now)
            work(other)
        }
    }

    /// The process dies, and what its disk has not got is gone.
    mutating func crash(_ name: String) {
        self[name].core = nil
        self[name].writes = []
    }

    /// Something happens to a member, and its shell does what follows.
    mutating func with<Result>(_ name: String, _ body: (inout RaftCore, MonotonicTime) -> Result) -> Result {
        let index = memberIndex(name)
        let result = body(&members[index].core!, now)
        work(index)
        return result
    }

    /// The member has heard no leader for long enough.
    mutating func timeOut(_ name: String) {
        now = max(now, self[name].core!.deadline)
        with(name) { $0.tick(at: $1) }
    }

    /// Time passes, and all look at their clocks each 10 ms. What is sent arrives at once, but for messages to
    /// and from `absent`. `begin`: done when they are gone.
    mutating func run(
        _ milliseconds: UInt64, without absent: [String] = [], begin: (inout RaftBench) -> Void = { _ in }
    ) {
        begin(&self)
        for _ in 0..<milliseconds / 10 {
            now += 10
            for member in members where member.core.map({ $0.deadline <= now }) ?? false {
                with(member.identity.id.text) { $0.tick(at: $1) }
            }
            wire.removeAll { absent.contains($0.from.id.text) || absent.contains($0.to.id.text) }
            deliver()
        }
    }

    mutating func propose(_ command: String, to name: String) -> RaftProposal {
        with(name) { $0.propose(Array(command.utf8), at: $1) }
    }

    /// Delivers in order until nothing is on the way that `isAllowed` lets through.
    mutating func deliver(_ isAllowed: (Letter) -> Bool = { _ in true }) {
        while let index = wire.firstIndex(where: isAllowed) { deliver(at: index) }
    }

    mutating func deliver(at index: Int) {
        let letter = wire.remove(at: index)
        guard let memberIndex = members.firstIndex(where: { $0.identity == letter.to }),
            members[memberIndex].core != nil
        else {
            return
        }
        members[memberIndex].core!.receive(letter.message, from: letter.from, at: now)
        work(memberIndex)
    }

    /// Completes a member's pending disk writes.
    mutating func sync(_ name: String) {
        let index = memberIndex(name)
        while !members[index].writes.isEmpty { finishWrite(index) }
        work(index)
    }

    // MARK: The shell

    private mutating func work(_ index: Int) {
        while true {
            let work = members[index].core!.takeWork()
            let identity = members[index].identity
            wire += work.messages.map { Letter(from: identity, to: $0.to, message: $0.message) }
            if let write = work.write { members[index].writes.append(write) }
            if let committed = work.committed, members[index].writes.isEmpty {
                _ = members[index].store.apply(through: committed)
            }
            if let reads = work.reads { members[index].reads.append(reads) }
            members[index].faults += work.faults
            for fetch in work.fetches {
                // The storage thread does things in order.
                var store = members[index].store
                for write in members[index].writes { _ = store.perform(write) }
                members[index].core!.fetched(store.read(fetch), for: fetch.member, at: now)
            }
            for member in work.snapshots { sendSnapshot(from: index, to: member) }
            if !members[index].isSlow, !members[index].writes.isEmpty {
                finishWrite(index)
            } else if work.fetches.isEmpty, work.snapshots.isEmpty {
                return
            }
        }
    }

    private mutating func finishWrite(_ index: Int) {
        let write = members[index].writes.removeFirst()
        _ = members[index].store.perform(write)
        members[index].core!.handleWriteSynced(write.number, at: now)
        if members[index].writes.isEmpty { _ = members[index].store.apply(through: members[index].core!.committed) }
    }

    /// All at once: the file travels, and the receiver starts anew from it.
    private mutating func sendSnapshot(from index: Int, to member: RaftMember) {
        let snapshot = members[index].store.machine
        let receiver = members.firstIndex { $0.identity == member && $0.core != nil }
        if let receiver {
            if members[receiver].core!.needs(snapshotAt: snapshot.last) {
                members[receiver].store = RaftStore(snapshot, hardState: members[receiver].core!.hardState)
                members[receiver].writes = []
                members[receiver].core = RaftCore(
                    own: member, logID: 1, stored: members[receiver].store.stored, settings: settings,
                    seed: members[receiver].seed, at: now)
            }
        }
        members[index].core!.snapshotEnded(for: member, at: receiver.map { _ in snapshot.last.index }, at: now)
    }
}
