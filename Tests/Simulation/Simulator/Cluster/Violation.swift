/// Something that must never be, and was.
package struct Violation: Hashable, Sendable, CustomStringConvertible {
    package let invariant: Invariant
    package let time: SimulatedTime
    package let text: String

    package var description: String { "\(time): \(invariant.rawValue): \(text)" }
}

/// The properties that must hold in every run. The names are those of docs/internals/simulation.md.
package enum Invariant: String, CaseIterable, Sendable {
    /// Nodes with the same roster and the same members present have the same placement.
    case equalTables = "equal tables for equal inputs"
    /// After healing all nodes hold the same, within `ClusterBounds.convergenceMax`, and then nothing moves.
    case convergence = "convergence after healing"
    case calm = "calm after convergence"
    /// Nobody holds a member unreachable whose links and loop were healthy.
    case noWrongDeath = "no healthy member is unreachable"
    case fewFalseSuspicions = "false suspicions are few"
    /// A silent node is marked unreachable in time, and a node that returns is marked alive.
    case detection = "the dead are noticed"
    case evidence = "the killed are noticed at once"
    case recovery = "the living are noticed"
    /// Even of a member that is down, about which there are no rumours any more.
    case catchUp = "a node that starts learns what its peers know"
    case resumption = "who goes on after a pause is alive at once"
    /// And nobody but the member raises its own.
    case incarnations = "incarnations never go back"
    case boots = "starts of a data directory have rising boot ids"
    case generations = "generations never go back"
    case oneRoster = "one roster wins"
    case staleFileRefused = "a stale file is refused with the number to write"
    case clockMonotone = "the hybrid clock never goes back"
    case clockAhead = "the hybrid clock is not far ahead"
    /// Two connections for each pair of nodes, no more.
    case links = "one link of each kind for each pair"
    case cost = "cost is bounded"
    /// A core's own `checkInvariants()`.
    case soundCores = "no core contradicts itself"

    // Cache invariants.

    /// Two nodes that can reach each other do not both serve a partition.
    case oneReign = "one reigns over a partition"
    /// A primary that starts without a handover has all the data that the other nodes hold.
    case fetchedFirst = "who takes over has what the living hold"
    /// Only the primary of a primary epoch edits its record, and everybody holds it as it was edited.
    case oneRecord = "records of one edition are equal"
    case newerWrites = "a write is newer than what it takes the place of"
    case lateWrites = "what was given up is not done"
    case doneOnce = "what is asked again is not done again"
    case countedCopies = "who is counted holds what was written"
    case freshReads = "a read sees what was acknowledged before it"
    case noWayBack = "no read gives a value that a confirmed write has replaced"
    case rightlyForgotten = "entries are hidden or cleared only after two nodes have failed"
    case freshCopies = "a copy with a read lease has every answered write"
    case orderedWrites = "pipelined writes take effect in the order in which their node was asked"
    case orderedReads = "a read does not see what its node was asked after it"
    case answers = "a client is answered in time"
    case movesAreFew = "what is moved is bounded"
    case quietMoves = "where all is well nothing is moved"
    case noLoss = "what was acknowledged is not lost"
    case noResurrection = "what was deleted does not come back"
    case increments = "no two increments have one answer"
    case equalCopies = "copies are equal after healing"

    // Structure invariants.

    case keptElements = "every newer version of a list has its acknowledged changes"
    case equalLists = "a version of a list is the same everywhere"
    case secondNode = "a change of a list is answered when two nodes hold it"
    case listsGoOn = "lists change again after healing"

    // Job partition invariants.

    case oneLeader = "a term has one leader"
    case oneHistory = "machines are equal at equal entries"
    case keptCommands = "what was acknowledged is in the log"
    case freshAnswers = "a read sees what was acknowledged before it was asked"
    case soundDisks = "no log contradicts what is committed"
    case progress = "a healed group goes on"
    case rightMembers = "a healed group has the members that it should"
    case keptVotes = "a member remembers its vote"
    case ownTerm = "a leader commits only through an entry of its own term"
    case singleChanges = "voters change one at a time"
    case fewResends = "a slow link carries entries at most one and a half times"
    case rightSoleVoters = "a sole voter gives way if and only if its disk has gone back"
    case oneGenesis = "jobs begin once"
    case keptJobs = "every acknowledged job is delivered"
    case settledStays = "no settled job is delivered"
    case oneLease = "only the latest lease settles a job"
    case jobTime = "the time of a partition goes back only by a rewind"
    case notEarly = "no delayed job runs early"
    case soundRing = "a crash leaves a ring that can be replayed"
    case keptResults = "a saved result never changes"
    case waitsEndOnce = "a wait ends once"
    case exactJoins = "a join ends exactly when all children have finished"
    case sequenceOrder = "the jobs of a sequence run in their order"
    case keyLimits = "a key keeps to its rate and its pause"
    case notExpired = "no job starts after its deadline"
    case newestPayload = "the last debounced payload runs"
    case busyWorkers = "no worker waits beside a job that it could take"
    case leaseGrace = "a new leader ends no lease for ten seconds"

    // Durable databases.

    case realTimeOrder = "no request precedes one that was answered before it began"
    case replayedReplies = "replaying the writes gives every reply"
    case expiry = "a key vanishes at its deadline, and does not return"
    case readableLog = "the log can be loaded"
}

/// How soon, how often. Milliseconds unless they say otherwise.
package enum ClusterBounds {
    /// From the end of all faults to equal views, rosters, tables and complete links everywhere.
    package static let convergenceMax: UInt64 = 20_000
    /// How long a member, its loop and its links must have been healthy before it may not be called unreachable: a
    /// link that broke is dialled again within `backOffMax` and a timeout.
    package static let healthyMin: UInt64 = 10_000
    /// From the last sign of life to unreachable, everywhere: `unreachableMax` and how long a healthy loop may take.
    package static let detectionMax: UInt64 = 6_000
    /// The same for a killed process, whose kernel says so.
    package static let evidenceMax: UInt64 = 1_000
    /// From the end of what was wrong with a member and its links to alive.
    package static let recoveryMax: UInt64 = 10_000
    /// From the end of a pause (SIGCONT) to alive, with nothing else wrong.
    package static let resumptionMax: UInt64 = 1_000
    /// From another view to the table for it.
    package static let placementMax: UInt64 = 100
    /// False suspicions of a whole run.
    package static let falseSuspicionsMax = 40
    /// Control, and bulk.
    package static let connectionsPerPair = 2
    /// Writes of a node to each other in a second.
    package static let writesPerPeerMax: UInt64 = 60
    /// Turns of a process in a second, for each machine there is.
    package static let turnsPerPeerMax: UInt64 = 60
}
