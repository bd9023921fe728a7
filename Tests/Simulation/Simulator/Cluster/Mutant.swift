/// A bug that somebody might write, put where a node meets the world: its messages, its clock, its disk, its sockets.
/// The shipping code knows nothing of it. A simulation that finds none of them proves nothing.
package enum Mutant: String, CaseIterable, Sendable {
    /// Its own incarnation stays as it was at the start, whatever is said of it.
    case skipRefutation = "skip-refutation"
    /// Gossip about a member is accepted even if its incarnation is older.
    case acceptOlderIncarnation = "accept-older-incarnation"
    /// A loop that stood still goes through the rounds it missed as if it had been awake.
    case forgetStall = "forget-stall"
    /// When two rosters have the same generation, every second node keeps its own, regardless of their hashes.
    case breakTiesPerNode = "break-ties-per-node"
    /// Its placement is salted with its own name.
    case seedPlacementPerNode = "seed-placement-per-node"
    /// A start goes by the operator's file alone, though a later roster was kept.
    case adoptLowerGeneration = "adopt-lower-generation"
    /// A roster counts before it is on the disk.
    case confirmBeforeSync = "confirm-before-sync"
    /// Nobody is asked to reach a silent member.
    case noIndirectProbes = "no-indirect-probes"
    /// A connection that another has replaced stays open.
    case keepReplacedLinks = "keep-replaced-links"
    /// Each dial of a peer waits twice as long as the last, without an end.
    case backOffWithoutEnd = "back-off-without-end"
    /// A suspicion is taken for a death.
    case noSuspicion = "no-suspicion"
    /// A time from far ahead is taken over.
    case trustAnyClock = "trust-any-clock"
    /// A start takes the boot id of the last one.
    case reuseBootID = "reuse-boot-id"
    /// Rosters are named and never sent.
    case sendNoRosters = "send-no-rosters"
    /// A round of heartbeats goes to one random peer.
    case beatOnePeer = "beat-one-peer"
    /// The last heartbeat of each peer is heard again and again.
    case hearEchoes = "hear-echoes"
    /// Whole states are never sent.
    case forgetPushPull = "forget-push-pull"
    /// Nothing is said of others, nor of how they are held.
    case spreadNoRumours = "spread-no-rumours"
    /// A refused dial is taken for one without an answer.
    case ignoreEvidence = "ignore-evidence"
    /// A node answers no probes, direct or relayed.
    case answerNoProbes = "answer-no-probes"
    /// A loop that stood still says nothing of itself for two seconds.
    case returnSlowly = "return-slowly"

    // Cache mutants.

    /// A copy takes itself for complete, whatever the record says.
    case promoteIncomplete = "promote-incomplete"
    /// A new primary waits for nobody.
    case skipFetch = "skip-fetch"
    /// Deletes leave no tombstones.
    case dropMarksEarly = "drop-marks-early"
    /// An operation is executed even after its deadline.
    case forgetDeadlines = "forget-deadlines"
    /// Stamps from elsewhere teach a clock nothing.
    case stampUnmerged = "stamp-unmerged"
    /// A node that is short of memory evicts from its copies.
    case letCopiesEvict = "let-copies-evict"
    /// A change is answered when it is made, as if copies had it.
    case answerUnheld = "answer-unheld"
    /// A copy acknowledges what it has not taken in.
    case acknowledgeUnapplied = "acknowledge-unapplied"
    /// A part of the stream goes missing, and nobody says so.
    case ignoreGaps = "ignore-gaps"
    /// Records are taken without their edit numbers.
    case forgetEdits = "forget-edits"
    /// A process takes its predecessor for itself, and goes on where that was.
    case ignoreBoots = "ignore-boots"
    /// Copies remember no requests.
    case forgetRequests = "forget-requests"
    /// A loop that stood still trusts what it knows.
    case trustAfterStall = "trust-after-stall"
    /// Copies answer no comparisons.
    case compareNothing = "compare-nothing"
    /// A node keeps partitions that it does not own.
    case keepForeign = "keep-foreign"
    /// A copy says that it is equal when it is not.
    case claimEquality = "claim-equality"
    /// Nodes that could not be asked for their data are forgotten.
    case forgetMissed = "forget-missed"
    /// Changes do not wait for reads that were asked before them.
    case letChangesPass = "let-changes-pass"
    /// A primary does not wait for the change that a request names as its predecessor.
    case omitAfter = "omit-after"
    /// A primary that removes a copy does not wait for the read lease that it has granted.
    case strikeWithoutWait = "strike-without-wait"
    /// A new primary does not wait for the read leases of the last one.
    case reignWithoutWait = "reign-without-wait"
    /// A read lease is counted from the arrival of its grant.
    case leaseFromGrant = "lease-from-grant"
    /// The rules for terms never apply.
    case skipTerms = "skip-terms"
    /// A primary runs requests without a lease from a majority.
    case serveWithoutLease = "serve-without-lease"
    /// A primary shows the entries that it cannot prove.
    case showUnproven = "show-unproven"
    /// A node that has crashed loads the snapshot of an earlier stop.
    case loadAfterCrash = "load-after-crash"

    /// The mutants that run without terms, as a node with old data does. A term repeats the checks that all but the
    /// first leave out: its election reads a complete copy and waits for read leases, and its lease needs a majority.
    static let withoutTerms: [Mutant] = [
        .skipTerms, .skipFetch, .trustAfterStall, .reignWithoutWait,
    ]

    // Structure mutants.

    /// An edit is applied to whatever version of the tree is there.
    case editAnyBase = "edit-any-base"
    /// Each part of a tree is taken from its latest version.
    case lendLiveTree = "lend-live-tree"
    /// A copy leaves out the edits that it cannot apply, and acknowledges them.
    case skipLacking = "skip-lacking"
    /// A change of a structure waits for a second node no longer than any other.
    case answerAlone = "answer-alone"

    // Job partition mutants.

    /// A write counts as done when it is asked for.
    case answerBeforeSync = "answer-before-sync"
    /// A start knows the term and not the vote.
    case forgetVote = "forget-vote"
    /// Entries are applied when most members have them, whatever their term.
    case countOldTerms = "count-old-terms"
    /// A node that considers itself a learner ignores candidates.
    case refuseAsLearner = "refuse-as-learner"
    /// A wiped node has the identity that it had.
    case keepIdentity = "keep-identity"
    /// A leader answers reads without asking whether it still is one.
    case readAtOnce = "read-at-once"
    /// A start drops the entries that were not applied.
    case cutLogEarly = "cut-log-early"
    /// Commands go into the log without the ids of their requests.
    case forgetRequestIDs = "forget-request-ids"
    case snapshotWithoutKeys = "snapshot-without-keys"
    /// Any token settles a job.
    case takeOldToken = "take-old-token"
    /// A start forgets the time of the last entry.
    case letTimeGoBack = "let-time-go-back"
    case endLeasesAtOnce = "end-leases-at-once"
    /// One entry replaces a voter.
    case twoChangesAtOnce = "two-changes-at-once"
    /// A leader that steps down says nothing to its waiting workers.
    case dropParkedLeases = "drop-parked-leases"
    /// Jobs begin without nodes that are absent for five seconds.
    case genesisWithoutAll = "genesis-without-all"
    /// A node that has lost its record founds the logs that name it once more.
    case foundAgain = "found-again"
    /// A follower acknowledges all that it has committed, whatever the leader has there.
    case acknowledgeUnheld = "acknowledge-unheld"
    /// Restored members count their terms on from where the backup has them.
    case repeatTerms = "repeat-terms"
    /// A leader takes the time from its own clock before it has heard any other.
    case leadByOwnClock = "lead-by-own-clock"
    /// Requests are not sent again when a link gets a new connection.
    case ignoreReplacedLinks = "ignore-replaced-links"
    /// A late copy of a granted lease request waits for jobs.
    case forgetGrants = "forget-grants"
    /// After each silence a leader sends a whole window again, without backoff.
    case resendWholeWindow = "resend-whole-window"
    /// A sole voter serves and is followed, whatever the other copies report.
    case followSoleVoters = "follow-sole-voters"
    /// A sole voter is opposed only by a majority, which one copy of two never is.
    case ignoreHistories = "ignore-histories"

    // Durable databases.

    case replyBeforeLog = "reply-before-log"
    /// A primary passes the check of its epoch without asking the log.
    case checkLocally = "check-locally"
    /// A read of one of the keys counts as clean, whatever has changed.
    case forgetDirtyKey = "forget-dirty-key"
    /// A clean read is answered without a check of the epoch.
    case skipCleanCheck = "skip-clean-check"
    /// The log's leader gives a former primary's append the current epoch.
    case rewriteStaleEpoch = "rewrite-stale-epoch"
    /// Writes are logged without their ids and outcomes.
    case dropWriteMarks = "drop-write-marks"
    /// A failed append is reported as stored.
    case trustFailedAppend = "trust-failed-append"
    case expireOnStandby = "expire-on-standby"
    /// Pages do not show that the log was compacted.
    case hideNewStart = "hide-new-start"
    /// All chunks seem to be of one epoch, so an unfinished record is not discarded.
    case eraseChunkEpochs = "erase-chunk-epochs"

    // The redo ring.

    /// A batch counts as synced when it is sent to the disk.
    case answerBeforeBatch = "answer-before-batch"
    /// Each opening uses the same generations, so old batches can be replayed.
    case keepGeneration = "keep-generation"
    /// A batch may follow a write that is neither in the ring nor committed.
    case ignoreBarrier = "ignore-barrier"
    /// A snapshot removes the redo checkpoint while batches go on.
    case batchWhileFrozen = "batch-while-frozen"
    /// An append is answered at its commit, although a claim before it is not applied.
    case appendPastClaim = "append-past-claim"
    /// A single copy without a ring answers appends that a full disk may still refuse.
    case shortcutWithoutRing = "shortcut-without-ring"

    /// Where it can be found.
    package var plane: ClusterSimulation.Plane {
        switch self {
        case .skipRefutation, .acceptOlderIncarnation, .forgetStall, .breakTiesPerNode, .seedPlacementPerNode,
            .adoptLowerGeneration, .confirmBeforeSync, .noIndirectProbes, .keepReplacedLinks, .backOffWithoutEnd,
            .noSuspicion, .trustAnyClock, .reuseBootID, .sendNoRosters, .beatOnePeer, .hearEchoes, .forgetPushPull,
            .spreadNoRumours, .ignoreEvidence, .answerNoProbes, .returnSlowly:
            .membership
        case .promoteIncomplete, .skipFetch, .dropMarksEarly, .forgetDeadlines, .stampUnmerged, .letCopiesEvict,
            .answerUnheld, .acknowledgeUnapplied, .ignoreGaps, .forgetEdits, .ignoreBoots, .forgetRequests,
            .trustAfterStall, .compareNothing, .keepForeign, .claimEquality, .forgetMissed, .letChangesPass, .omitAfter,
            .strikeWithoutWait, .reignWithoutWait, .leaseFromGrant, .skipTerms, .serveWithoutLease, .showUnproven,
            .loadAfterCrash:
            .cache
        case .editAnyBase, .lendLiveTree, .skipLacking, .answerAlone: .structures
        case .answerBeforeSync, .forgetVote, .countOldTerms, .refuseAsLearner, .keepIdentity, .readAtOnce, .cutLogEarly,
            .forgetRequestIDs, .snapshotWithoutKeys, .takeOldToken, .letTimeGoBack, .endLeasesAtOnce, .twoChangesAtOnce,
            .dropParkedLeases, .genesisWithoutAll, .foundAgain, .acknowledgeUnheld, .repeatTerms, .leadByOwnClock,
            .ignoreReplacedLinks, .forgetGrants, .resendWholeWindow, .followSoleVoters, .ignoreHistories:
            .jobs
        case .replyBeforeLog, .checkLocally, .rewriteStaleEpoch, .dropWriteMarks, .trustFailedAppend, .expireOnStandby,
            .hideNewStart, .eraseChunkEpochs, .answerBeforeBatch, .keepGeneration, .ignoreBarrier, .batchWhileFrozen,
            .appendPastClaim, .shortcutWithoutRing, .forgetDirtyKey, .skipCleanCheck:
            .durable
        }
    }
}
