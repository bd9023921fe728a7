// Operators search for these texts and scripts match them, so they do not change lightly.
extension Trouble {
    /// In the order of the manual.
    package static let all: [Trouble] = [
        settingsRejected, certificateExpired, certificateEnding, registryLost, revokedTokenListed, revokedTokenUsed,
        keptUnsaved, snapshotFailed, snapshotUnusable, snapshotDamaged, snapshotTooLarge, copiesAway, keptMemoryFull,
        versionsAhead, databasesSwitching, standbyLoading, databasesAwaitSwitch, databasesNotSwitched, switchUnsaved,
        databasesLackDirectory, databasesVolatile, databaseLoading, databaseLogless, databaseCannotMoveIn,
        databaseTooLarge, databaseMemoryShort, databaseUnreadable, databaseDiskShort, callsRefused, scriptsEnded,
        commandsMissing, subscriberDeaf, singleNodeCalls, listenersFull, jobsWithoutMajority, jobsAwaitUnlisted,
        soleVoterDoubted, jobsAtRisk, jobsMoving, jobNotice, restoreAwaited, redoFilesFailing, upgradeUnfinished,
    ]

    // MARK: Settings and access

    package static let settingsRejected = Trouble(
        .degradesNode,
        "has rejected its settings, and reads no new tokens file or certificate until a reload passes: …",
        sets: .settingsRejected, note: "fix the mistake that it names, and reload")
    /// `certificate_ending` stays on, or the moment of the expiry would bring an all-clear.
    package static let certificateExpired = Trouble(
        .degradesNode, "has an expired certificate, so clients cannot connect: renew it", sets: .certificateExpired,
        .certificateEnding, note: "run `certbot renew`")
    package static let certificateEnding = Trouble(
        .warns, "has a certificate that ends in …: renew it", sets: .certificateEnding,
        note: "within 14 days, or a sixth of its lifetime if that is less")
    package static let registryLost = Trouble(
        .degradesNode,
        "could not read its registry, so it may accept revoked tokens and lack alert rules: it fetches them "
            + "from the other nodes; on a single node, repeat those changes and restart it",
        note: "it fetches them from other nodes; on a single node, repeat those changes and restart it")
    package static let revokedTokenListed = Trouble(
        .warns,
        "still lists the revoked token … in its tokens file: remove it there, or a replaced server accepts "
            + "it",
        note: "remove it from the file, or a replaced server accepts it")
    package static let revokedTokenUsed = Trouble(
        .warns,
        "keeps refusing a client that has the revoked token …: give it a new one, or see docs/security.md "
            + "if the token has leaked", sets: .revokedTokenUsed,
        note: "the label `token` names the [revoked token](security.md#rare-cases)")

    // MARK: The cache

    package static let keptUnsaved = Trouble(
        .warns,
        "holds never-evicted entries, such as lists or database 8, that are not saved to disk: set "
            + "cache.snapshot.every",
        note: "snapshots are off; [switch them on](operations.md#the-cache-on-disk)")
    package static let snapshotFailed = Trouble(
        .warns, "could not save its last snapshot: its log says why", sets: .snapshotFailed,
        note: "the old snapshot stays. The log gives the cause, such as a full disk")
    package static let snapshotUnusable = Trouble(
        .warns, "started without its snapshot, which it could not use: its log names the file",
        sets: .snapshotIncomplete, note: "it is unreadable or of a later release; shown for an hour")
    package static let snapshotDamaged = Trouble(
        .warns, "started from a damaged snapshot, so entries may be missing", sets: .snapshotIncomplete,
        note: "shown for an hour")
    package static let snapshotTooLarge = Trouble(
        .warns, "had no room for … never-evicted entries of its snapshot: raise cache.memory",
        sets: .snapshotIncomplete, note: "shown for an hour")
    package static let copiesAway = Trouble(
        .warns, "serves … partitions whose newest data may be only on nodes that are away", sets: .copiesAway,
        note: "reads may give old values; start the missing nodes")
    /// `ClusterStatus` recognises this text in the figures of other releases.
    package static let keptMemoryFull = Trouble(
        .warns,
        "has used over …% of its memory for never-evicted entries, and refuses additions with OOM when that "
            + "is full: remove keys, or raise cache.memory", sets: .keptMemoryFull,
        note: "90 % of [that memory](memory.md#what-is-evicted), counting all durable databases")
    package static let versionsAhead = Trouble(
        .warns,
        "has cache versions from a clock that was ahead: restart no node before …, or old values can come "
            + "back", sets: .versionsAhead, note: "see [below](#versions-in-the-future)")

    // MARK: Durable databases

    package static let databasesSwitching = Trouble(
        .degradesCluster, "databases 8 to 15 are not served yet", sets: .databaseRefuses,
        note: "the nodes are [switching them on](operations.md#switch-on-durable-databases)")
    package static let standbyLoading = Trouble(
        .degradesNode, "is still loading its standby of database …", note: "wait")
    package static let databasesAwaitSwitch = Trouble(
        .warns, "does not serve databases 8 to 15…",
        note: "the [switch](operations.md#switch-on-durable-databases) waits; start the nodes that it names")
    package static let databasesNotSwitched = Trouble(
        .warns, "keeps databases 8 to 15 only in memory…",
        note: "the switch has not begun; set `groups.durable` on the nodes that it names")
    package static let switchUnsaved = Trouble(
        .warns, "cannot record that databases 8 to 15 are durable: …",
        note: "it serves them, but has to ask its peers again after a restart. Free disk space, or repair the disk")
    package static let databasesLackDirectory = Trouble(
        .warns, "cannot make databases 8 to 15 durable: set dataDir",
        note: "the node has no data directory; set `dataDir`")
    package static let databasesVolatile = Trouble(
        .warns, "keeps database … in memory only, so a crash can lose keys: set groups.durable",
        note: "durable databases are off; [switch them on](operations.md#switch-on-durable-databases)")
    package static let databaseLoading = Trouble(
        .warns, "is still loading database …",
        note: "no standby was ready, as after a restart of all nodes; wait")
    package static let databaseLogless = Trouble(
        .warns, "cannot serve database …: the job partition with its log does not answer…", sets: .databaseRefuses,
        note: "a node that reaches the [log](job-store.md) then [takes over](durable-databases.md#watching-it)")
    package static let databaseCannotMoveIn = Trouble(
        .warns, "cannot serve database … until the nodes that may have its newest keys are back",
        sets: .databaseRefuses,
        note: "the switch needs their keys; start those nodes")
    package static let databaseTooLarge = Trouble(
        .warns, "cannot load database …, which does not fit: raise cache.memory and restart the node",
        sets: .databaseRefuses,
        note: "raise [`cache.memory`](memory.md#durable-databases), and restart the node")
    package static let databaseMemoryShort = Trouble(
        .warns, "has too little memory to take over database …: raise cache.memory", sets: .databaseRefuses,
        note: "it leaves the database to other nodes; raise `cache.memory`")
    package static let databaseUnreadable = Trouble(
        .warns,
        "cannot load database …, whose log has a record that this release cannot read: run the release that "
            + "wrote it, or restore a backup into empty data directories", sets: .databaseRefuses,
        note: "run the release that wrote the record, or [restore a backup](backup.md#a-real-restore)")
    package static let databaseDiskShort = Trouble(
        .warns,
        "refuses additions to database …: the disks of its log have less free space than jobs.diskReserve "
            + "plus twice the size of all durable databases", sets: .databaseRefuses,
        note: "its [disks are nearly full](durable-databases.md#limits); free some space")

    // MARK: Redis commands and channels

    package static let callsRefused = Trouble(
        .warns,
        "has refused calls in the last hour whose keys may be on several nodes: …. Give their keys the same "
            + "{hash tag}, or …", sets: .commandsRefused,
        note: "[database 8](redis.md#databases) would have run them; the condition needs three")
    package static let scriptsEnded = Trouble(
        .warns,
        "has ended and undone scripts in the last hour that met their time or memory limit: …. Give each "
            + "call less work; a queue library may be deleting too many old jobs at once", sets: .commandsRefused,
        note: "see [scripts](redis.md#scripts)")
    package static let commandsMissing = Trouble(
        .warns,
        "was sent commands in the last hour that Tribe lacks: …. A library may need them; see "
            + "docs/redis-differences.md", note: "see [What is missing](redis-differences.md#what-is-missing)")
    package static let subscriberDeaf = Trouble(
        .warns,
        "has had a subscriber to … in the last hour whose token starts in database …, so it may hear "
            + "nothing of its keys: set the program's database to …",
        note: "keyspace events belong to one database; set the program's database to that of its token")
    package static let singleNodeCalls = Trouble(
        .hindersGrowth,
        "a cluster would refuse these calls, whose keys are in several partitions: …. Give their keys the "
            + "same {hash tag}, or …", note: "only on a single node")
    package static let listenersFull = Trouble(
        .warns,
        "has turned listeners of channels away in the last hour: it holds …, which is three quarters of "
            + "limits.connections",
        note: "it has reached its [limit](limits.md#channels); raise `limits.connections`")

    // MARK: Jobs

    package static let jobsWithoutMajority = Trouble(
        .degradesCluster, "… lost … majority", example: "… job partitions have lost their majority",
        note: "see [When most copies are lost](job-store.md#when-most-copies-are-lost)")
    package static let jobsAwaitUnlisted = Trouble(
        .degradesCluster,
        "jobs wait for …, which the roster no longer lists: put each back into cluster.json with a higher "
            + "generation, and start it", note: "then [remove one node at a time](operations.md#remove-a-node)")
    package static let soleVoterDoubted = Trouble(
        .degradesCluster, "nodes disagree about the jobs: …",
        note: "see [A node on an old disk](job-store.md#a-node-on-an-old-disk)")
    package static let jobsAtRisk = Trouble(
        .degradesCluster, "… too few sound copies", example: "… job partitions have too few sound copies",
        note: "a node with copies is down or catching up, and another failure may stop jobs. Bring it "
            + "back, or remove it")
    package static let jobsMoving = Trouble(
        .degradesCluster, "… not yet where …", example: "… job partitions are not yet where they belong", note: "wait")
    /// Each node words these itself (`JobNotices`), and sends them to its peers.
    package static let jobNotice = Trouble(
        .degradesCluster, "…: …", example: "n2: …",
        note: "a problem of that node's [job store](job-store.md), and the remedy")
    package static let upgradeUnfinished = Trouble(
        .informs,
        "the upgrade is not finished, so the cluster can still go back to 0.9.0. Once all nodes run well on this "
            + "release: tribe upgrade finish",
        note: "only a note; see [Finish the upgrade](operations.md#finish-the-upgrade)")
    /// Only a warning, because the operator waits for a healthy cluster before restoring.
    package static let restoreAwaited = Trouble(
        .warns, "takes no jobs and serves no durable database until `tribe restore` has run (jobs.awaitRestore)",
        note: "[restore a backup](backup.md#a-real-restore), or switch the setting off")
    package static let redoFilesFailing = Trouble(
        .warns, "cannot write … of its redo files (…). Writes are safe, but slower: check the disk",
        note: "the disk fails or hangs; [check it](job-store.md#when-a-disk-is-in-trouble)")
}
