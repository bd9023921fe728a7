// Operators search for these texts and scripts match them, so they do not change lightly.
extension DiagnosticKind {
    /// In the order of the manual.
    package static let all: [DiagnosticKind] = [
        settingsRejected, certificateExpired, certificateEnding, registryLost, revokedTokenListed, revokedTokenUsed,
        keptUnsaved, snapshotUnusable, snapshotDamaged, snapshotTooLarge, copiesAway, cacheInMinority,
        keptMemoryFull,
        cacheFull, versionsAhead, standbyLoading,
        databaseZeroWaits, oldDataBesideOlderNodes, oldDataMigrating, databasesInMemory, databasesMoving,
        databasesLostInMove, moveUnsaved, databaseFull,
        databaseLoading, databaseLogless, databaseCannotMoveIn,
        databaseTooLarge, databaseMemoryShort, databaseUnreadable, databaseDiskShort, callsRefused, scriptsEnded,
        commandsMissing, subscriberDeaf, singleNodeCalls, listenersFull, jobsWithoutMajority, jobsAwaitUnlisted,
        soleVoterDoubted, jobsAwaitPeer, jobsAtRisk, jobsMoving, jobNotice, restoreAwaited, redoFilesFailing,
        upgradeUnfinished,
    ]

    // MARK: Settings and access

    package static let settingsRejected = DiagnosticKind(
        "settingsRejected", .degradesNode,
        "has rejected its settings, and reads no new tokens file or certificate until a reload passes: …",
        sets: .settingsRejected,
        remedy: "fix the mistake that it names, and run `tribe reload`")
    /// `certificate_ending` stays on, or the moment of the expiry would bring an all-clear.
    package static let certificateExpired = DiagnosticKind(
        "certificateExpired", .degradesNode, "has an expired certificate, so clients cannot connect: renew it",
        sets: .certificateExpired,
        .certificateEnding,
        remedy: "run `certbot renew`")
    package static let certificateEnding = DiagnosticKind(
        "certificateEnding", .warns, "has a certificate that ends in …: renew it", sets: .certificateEnding,
        remedy: "run `certbot renew`. The warning begins 14 days before the end, or at the last sixth of a short "
            + "lifetime")
    package static let registryLost = DiagnosticKind(
        "registryLost", .degradesNode,
        "has lost its registry, so it accepts no token and may lack alert rules: it fetches them from the other "
            + "nodes; on a single node, set them again, delete registry.lost in its data directory and restart it",
        remedy: "in a cluster, keep the other nodes running. On a single node, set the rules again, delete "
            + "`registry.lost` in its data directory, and restart it")
    package static let revokedTokenListed = DiagnosticKind(
        "revokedTokenListed", .warns,
        "still lists the revoked token … in its tokens file: remove it there, or a replaced server accepts "
            + "it",
        remedy: "delete the token's entry from the file, and run `tribe reload`")
    package static let revokedTokenUsed = DiagnosticKind(
        "revokedTokenUsed", .warns,
        "keeps refusing a client that has the revoked token …: give it a new one, or see docs/security.md "
            + "if the token has leaked", sets: .revokedTokenUsed,
        remedy: "find the application that still sends it, and [replace its token](security.md#rare-cases)")

    // MARK: The cache

    package static let keptUnsaved = DiagnosticKind(
        "keptUnsaved", .warns,
        "holds never-evicted entries, such as the keys of database 0, that are not saved to disk: it has no dataDir",
        remedy: "give the node a `dataDir`")
    package static let snapshotUnusable = DiagnosticKind(
        "snapshotUnusable", .warns, "started without its snapshot, which it could not use: its log says why",
        sets: .snapshotIncomplete,
        remedy:
            "check the disk and the clock, and whether a later release wrote the file. The warning ends after an hour")
    package static let snapshotDamaged = DiagnosticKind(
        "snapshotDamaged", .warns, "started from a damaged snapshot, so entries may be missing",
        sets: .snapshotIncomplete,
        remedy: "check the disk. The warning ends after an hour")
    package static let snapshotTooLarge = DiagnosticKind(
        "snapshotTooLarge", .warns, "had no room for … never-evicted entries of its snapshot: raise cache.memory",
        sets: .snapshotIncomplete,
        remedy: "[give the node more memory](memory.md#size-a-server). The warning ends after an hour")
    package static let copiesAway = DiagnosticKind(
        "copiesAway", .warns, "serves … partitions whose newest data may be only on nodes that are away",
        sets: .copiesAway,
        remedy: "start the missing nodes. Until then, keys of those partitions may be missing")
    package static let cacheInMinority = DiagnosticKind(
        "cacheInMinority", .warns,
        "refuses cache requests, because it cannot reach most nodes: start them, or remove them from cluster.json",
        remedy: "start the missing nodes. Once they are removed instead, the cache begins empty")
    package static let keptMemoryFull = DiagnosticKind(
        "keptMemoryFull", .warns,
        "has used over …% of its memory for never-evicted entries, and refuses additions with OOM when that "
            + "is full: remove keys, or raise cache.memory", sets: .keptMemoryFull,
        remedy: "see [which entries are never evicted](memory.md#what-is-evicted). All durable databases count")
    package static let cacheFull = DiagnosticKind(
        "cacheFull", .warns,
        "has used over …% of cache.memory with eviction off, and refuses all writes with OOM when that is full",
        sets: .cacheFull,
        remedy: "remove keys, raise `cache.memory`, or set `cache.eviction` to `evict`. If `CONFIG SET` switched "
            + "eviction off, undo that with `CONFIG SET maxmemory-policy allkeys-lfu`")
    package static let versionsAhead = DiagnosticKind(
        "versionsAhead", .warns,
        "has cache versions from a clock that was ahead: until …, it cannot load them after a restart",
        sets: .versionsAhead, remedy: "until that time, restart one node at a time, or the cache starts empty")

    // MARK: Durable databases

    package static let standbyLoading = DiagnosticKind(
        "standbyLoading", .degradesNode, "is still loading its standby of database …",
        remedy: "wait. A standby is the node's copy in memory, with which it can take over at once")
    package static let databaseZeroWaits = DiagnosticKind(
        "databaseZeroWaits", .degradesCluster,
        "databases … are not served until this node knows the cluster's jobs", sets: .databaseRefuses,
        remedy: "start the other nodes")
    package static let oldDataBesideOlderNodes = DiagnosticKind(
        "oldDataBesideOlderNodes", .degradesNode,
        "has the data of an unfinished upgrade, so it serves nothing, and cannot work with …. On this node, go back "
            + "to the release that wrote the data, run `tribe upgrade finish`, and upgrade one release at a time",
        sets: .databaseRefuses,
        remedy: "upgrade no other node until then. See [Old data](operations.md#old-data)")
    package static let oldDataMigrating = DiagnosticKind(
        "oldDataMigrating", .degradesNode, "serves nothing until its old data is migrated…", sets: .databaseRefuses,
        remedy: "do what any node gives as the reason, and start any node that it waits for. "
            + "See [Old data](operations.md#old-data)")
    package static let databasesInMemory = DiagnosticKind(
        "databasesInMemory", .warns,
        "refuses databases 1 to 7 and 16 to 22, because the last upgrade was not finished: run `tribe upgrade finish` "
            + "once all nodes run this release, or go back one release and finish there",
        remedy: "[finish the upgrade](operations.md#after-a-skipped-finish)")
    package static let databasesMoving = DiagnosticKind(
        "databasesMoving", .degradesNode, "refuses databases 1 to 7 and 16 to 22 while their keys move to disk…",
        sets: .databaseRefuses, remedy: "wait, and start any node that it waits for")
    package static let databasesLostInMove = DiagnosticKind(
        "databasesLostInMove", .warns, "lost the keys of database … in a crash, before they had moved to disk",
        remedy: "enqueue those jobs again, or copy the keys from a [restored backup](restore.md) that has the cache")
    package static let moveUnsaved = DiagnosticKind(
        "moveUnsaved", .warns, "cannot record the move of … to disk: …", remedy: "free disk space, or repair the disk")
    package static let databaseFull = DiagnosticKind(
        "databaseFull", .warns,
        "has used over …% of the memory that database … may fill, and refuses additions there with OOM when that is "
            + "full. …", sets: .keptMemoryFull,
        remedy: "otherwise remove keys, or [raise `cache.memory`](memory.md#durable-databases)")
    package static let databaseLoading = DiagnosticKind(
        "databaseLoading", .warns, "is still loading database …",
        remedy: "wait. This happens when no standby was ready, as after a restart of all nodes")
    package static let databaseLogless = DiagnosticKind(
        "databaseLogless", .warns, "cannot serve database …: the job partition with its log does not answer…",
        sets: .databaseRefuses,
        remedy: "bring back the nodes with replicas of that job partition. A node that reaches it then [takes "
            + "over](durable-databases.md#watching-it)")
    package static let databaseCannotMoveIn = DiagnosticKind(
        "databaseCannotMoveIn", .warns,
        "cannot serve database … until the nodes that may have its newest keys are back",
        sets: .databaseRefuses,
        remedy: "start those nodes")
    package static let databaseTooLarge = DiagnosticKind(
        "databaseTooLarge", .warns,
        "cannot load database …, which does not fit: raise cache.memory and restart the node",
        sets: .databaseRefuses,
        remedy: "see [how much memory durable databases need](memory.md#durable-databases)")
    package static let databaseMemoryShort = DiagnosticKind(
        "databaseMemoryShort", .warns, "has too little memory to take over database …: raise cache.memory",
        sets: .databaseRefuses,
        remedy: "see [how much memory durable databases need](memory.md#durable-databases). Until then it leaves "
            + "the database to other nodes")
    package static let databaseUnreadable = DiagnosticKind(
        "databaseUnreadable", .warns,
        "cannot load database …, whose log has a record that this release cannot read: run the release that "
            + "wrote it, or restore a backup into empty data directories", sets: .databaseRefuses,
        remedy: "upgrade the node, or [restore a backup](restore.md#a-real-restore)")
    package static let databaseDiskShort = DiagnosticKind(
        "databaseDiskShort", .warns,
        "refuses additions to database …: the disks of its log have less free space than jobs.diskReserve "
            + "plus twice the size of all durable databases", sets: .databaseRefuses,
        remedy: "[free disk space](durable-databases.md#limits), or delete keys")

    // MARK: Redis commands and channels

    package static let callsRefused = DiagnosticKind(
        "callsRefused", .warns,
        "has refused calls in the last hour whose keys may be on several nodes: …. Give their keys the same "
            + "{hash tag}, or …", sets: .commandsRefused,
        remedy: "let that client use [database 0](redis.md#databases), which runs such calls. The alert fires "
            + "after three refusals")
    package static let scriptsEnded = DiagnosticKind(
        "scriptsEnded", .warns,
        "has ended and undone scripts in the last hour that met their time or memory limit: …. Give each "
            + "call less work; a queue library may be deleting too many old jobs at once", sets: .commandsRefused,
        remedy: "see the [limits of scripts](redis.md#scripts)")
    package static let commandsMissing = DiagnosticKind(
        "commandsMissing", .warns,
        "was sent commands in the last hour that Tribe lacks: …. A library may need them; see "
            + "docs/redis-differences.md",
        remedy: "check that the library works without [the missing "
            + "commands](redis-differences.md#what-is-missing)")
    package static let subscriberDeaf = DiagnosticKind(
        "subscriberDeaf", .warns,
        "has had a subscriber to … in the last hour whose token starts in database …, so it may hear "
            + "nothing of its keys: set the program's database to …",
        remedy: "keyspace events belong to one database, so subscribe to those of the token's database")
    package static let singleNodeCalls = DiagnosticKind(
        "singleNodeCalls", .hindersGrowth,
        "a cluster would refuse these calls, whose keys are in several partitions: …. Give their keys the "
            + "same {hash tag}, or …",
        remedy: "change these calls before you add a second node")
    package static let listenersFull = DiagnosticKind(
        "listenersFull", .warns,
        "has turned listeners of channels away in the last hour: it holds …, which is three quarters of "
            + "limits.connections",
        remedy: "raise `limits.connections`, which [limits listeners](limits.md#channels)")

    // MARK: Jobs

    package static let jobsWithoutMajority = DiagnosticKind(
        "jobsWithoutMajority", .degradesCluster, "… lost … majority",
        example: "… job partitions have lost their majority",
        topic: .jobMajority,
        remedy: "start the missing nodes. If they are gone, [recover the "
            + "jobs](job-store.md#when-most-replicas-are-lost)")
    package static let jobsAwaitUnlisted = DiagnosticKind(
        "jobsAwaitUnlisted", .degradesCluster,
        "jobs wait for …, which the roster no longer lists: put each back into cluster.json with a higher "
            + "generation, and start it", topic: .jobMajority,
        remedy: "once they are back, [remove one node at a time](nodes.md#remove-a-node)")
    package static let soleVoterDoubted = DiagnosticKind(
        "soleVoterDoubted", .degradesCluster, "nodes disagree about the jobs: …", topic: .jobMajority,
        remedy: "find out whether a node started from [an old disk](job-store.md#a-node-on-an-old-disk)")
    package static let jobsAwaitPeer = DiagnosticKind(
        "jobsAwaitPeer", .degradesCluster, "jobs wait for a second node: …", topic: .jobMajority,
        remedy: "start another node, which can tell whether this one has [an old "
            + "disk](job-store.md#a-node-on-an-old-disk)")
    package static let jobsAtRisk = DiagnosticKind(
        "jobsAtRisk", .degradesCluster, "… too few undamaged replicas",
        example: "… job partitions have too few undamaged replicas",
        topic: .jobCopies,
        remedy: "if a node is down, bring it back or remove it, since another failure may stop jobs. If one is "
            + "catching up, wait")
    package static let jobsMoving = DiagnosticKind(
        "jobsMoving", .degradesCluster, "… not yet where …", example: "… job partitions are not yet where they belong",
        remedy: "wait")
    /// Each node words these itself (`JobNotices`), and sends them to its peers.
    package static let jobNotice = DiagnosticKind(
        "jobNotice", .degradesCluster, "…: …", example: "n2: …", topic: .jobStore,
        remedy: "see the manual of the [job store](job-store.md)")
    package static let upgradeUnfinished = DiagnosticKind(
        "upgradeUnfinished", .informs,
        "the upgrade is not finished, so the cluster can still go back to the previous release. Once all nodes "
            + "run well on this release: tribe upgrade finish",
        remedy: "see [Finish the upgrade](operations.md#finish-the-upgrade)")
    /// Only a warning, because the operator waits for a healthy cluster before restoring.
    package static let restoreAwaited = DiagnosticKind(
        "restoreAwaited", .warns,
        "takes no jobs and serves no durable database until `tribe restore` has run (jobs.awaitRestore)",
        remedy: "[restore a backup](restore.md#a-real-restore), or switch the setting off")
    package static let redoFilesFailing = DiagnosticKind(
        "redoFilesFailing", .warns, "cannot write … of its redo files (…). Writes are safe, but slower: check the disk",
        remedy: "see [When a disk is in trouble](job-store.md#when-a-disk-is-in-trouble)")
}
