package import Cluster
package import Reactor
package import Settings
import Synchronization

/// The settings that requests read and that a reload or CONFIG SET can change at run time. Thread-safe.
package final class LiveSettings: Sendable {
    private let slowThreshold = Atomic<Int64>(slowLogMicrosecondsDefault)
    private let slowLength = Atomic<Int>(slowLogLengthDefault)
    private let latencyThreshold = Atomic<Int64>(0)
    private let silentMilliseconds = Atomic<UInt64>(0)
    private let latestSlowID = Atomic<UInt64>(0)
    private let stageOfZero = Atomic(MoveStage.moved.rawValue)
    private let stageOfSeven = Atomic(MoveStage.moved.rawValue)
    private let jobManifest = Atomic(false)
    private let finish = Atomic(false)

    private let clients: Atomic<Int>
    private let output: Atomic<Int>
    private let upstashBody: Atomic<Int>
    private let jobPayload: Atomic<Int>
    private let pipeline: Atomic<Int>
    private let bodyRate: Atomic<Int>
    private let requestMilliseconds: Atomic<UInt64>
    private let drainMilliseconds: Atomic<UInt64>
    private let drainDelayMilliseconds: Atomic<UInt64>
    private let copies: Atomic<Int>
    private let refuses: Atomic<Bool>
    private let fileGeneration: Atomic<Int>

    static let slowLogMicrosecondsDefault: Int64 = 10_000
    static let slowLogLengthDefault = 128
    /// The upper limit of `slowLogLength`. Each loop has its own log, and an entry may take 6 KB.
    package static let slowLogLengthCeiling = 10_000
    /// If the slow log's threshold is below this (µs), even constant-time commands are timed.
    static let measuringAllBelow: Int64 = 1_000

    init(_ settings: NodeSettings) {
        clients = Atomic(settings.limits.connections)
        output = Atomic(settings.outputMax)
        upstashBody = Atomic(settings.upstashBodyMax)
        jobPayload = Atomic(settings.jobs.payloadMax)
        pipeline = Atomic(settings.limits.pipelineMax)
        bodyRate = Atomic(settings.limits.bodyRateMin)
        requestMilliseconds = Atomic(settings.limits.requestTime.milliseconds)
        drainMilliseconds = Atomic(settings.limits.drainTime.milliseconds)
        drainDelayMilliseconds = Atomic(settings.drainDelay.milliseconds)
        copies = Atomic(settings.replicas)
        refuses = Atomic(settings.eviction == .refuse)
        fileGeneration = Atomic(settings.generation)
    }

    /// Always `moved` without a data directory.
    package var zeroStage: MoveStage {
        MoveStage(rawValue: stageOfZero.load(ordering: .sequentiallyConsistent)) ?? .waiting
    }

    /// That of databases 1 to 7. Always `moved` without a data directory.
    package var sevenStage: MoveStage {
        MoveStage(rawValue: stageOfSeven.load(ordering: .sequentiallyConsistent)) ?? .waiting
    }

    package func setStage(_ stage: MoveStage, of move: DatabaseMove) {
        switch move {
        case .zero: stageOfZero.store(stage.rawValue, ordering: .sequentiallyConsistent)
        case .oneToSeven: stageOfSeven.store(stage.rawValue, ordering: .sequentiallyConsistent)
        }
    }

    /// Whether the cache may hold keys of database 0. No client may reach it then, because it has no terms.
    package var hasOldData: Bool { zeroStage.hasOldKeys }

    /// Whether this node's clients are kept from the database, as one of 1 to 7 or 16 to 22, whose keys have yet to be
    /// told apart (durable rule: second move).
    package func awaitsMove(_ database: DatabaseID) -> Bool { database.oldNumber.isOld && sevenStage.hasOldKeys }

    /// Whether gate 15 is known to be shut, so that the cluster keeps the defaults of job tables 11.
    package var awaitsTables12: Bool { sevenStage == .cache }

    /// Whether gate 16 is known to be open.
    package var isUpgradeFinished: Bool {
        get { finish.load(ordering: .relaxed) }
        set { finish.store(newValue, ordering: .relaxed) }
    }

    /// The durable databases that have logs, in the order of their numbers.
    package var durableDatabases: [DatabaseID] {
        let hasMoved = sevenStage == .moved
        return DatabaseID.allDurable.filter { hasMoved || !$0.shown.isOld }
    }

    /// Whether this node has a job manifest that another node has confirmed, or under which it has stored data.
    package var hasJobManifest: Bool {
        get { jobManifest.load(ordering: .relaxed) }
        set { jobManifest.store(newValue, ordering: .relaxed) }
    }

    /// The number that listings and events show. Until the move, nodes of the previous release serve a cache as 1 to 7.
    package func number(of stored: DatabaseID) -> DatabaseNumber {
        sevenStage.hasOldKeys ? stored.oldNumber : stored.shown
    }

    /// Applies reloaded settings, except `clientsMax` and `eviction`, which CONFIG SET may have changed.
    package func adopt(_ settings: NodeSettings) {
        output.store(settings.outputMax, ordering: .relaxed)
        upstashBody.store(settings.upstashBodyMax, ordering: .relaxed)
        jobPayload.store(settings.jobs.payloadMax, ordering: .relaxed)
        pipeline.store(settings.limits.pipelineMax, ordering: .relaxed)
        bodyRate.store(settings.limits.bodyRateMin, ordering: .relaxed)
        requestMilliseconds.store(settings.limits.requestTime.milliseconds, ordering: .relaxed)
        drainMilliseconds.store(settings.limits.drainTime.milliseconds, ordering: .relaxed)
        drainDelayMilliseconds.store(settings.drainDelay.milliseconds, ordering: .relaxed)
        copies.store(settings.replicas, ordering: .relaxed)
        fileGeneration.store(settings.generation, ordering: .relaxed)
    }

    /// Applies the roster in force, whichever node it came from.
    func adopt(_ roster: Roster) {
        copies.store(roster.replicas, ordering: .relaxed)
    }
}

extension LiveSettings {
    /// Commands that take longer than this (µs) go into the slow log. A negative value disables it.
    package var slowLogMicroseconds: Int64 {
        get { slowThreshold.load(ordering: .relaxed) }
        set { slowThreshold.store(newValue, ordering: .relaxed) }
    }

    package var slowLogLength: Int {
        get { slowLength.load(ordering: .relaxed) }
        set { slowLength.store(newValue, ordering: .relaxed) }
    }

    /// How long a Redis client may be idle before its connection is closed. 0 means no limit.
    package var silenceMax: Interval {
        get { .milliseconds(silentMilliseconds.load(ordering: .relaxed)) }
        set { silentMilliseconds.store(newValue.milliseconds, ordering: .relaxed) }
    }

    /// Loop stalls of at least this length (ms) are recorded. 0 disables recording.
    package var latencyMilliseconds: Int64 {
        get { latencyThreshold.load(ordering: .relaxed) }
        set { latencyThreshold.store(newValue, ordering: .relaxed) }
    }

    package var measuresAll: Bool { (0..<Self.measuringAllBelow).contains(slowLogMicroseconds) }

    package func makeSlowLogID() -> UInt64 { latestSlowID.add(1, ordering: .relaxed).oldValue }

    /// The maximum number of Redis connections.
    package var clientsMax: Int {
        get { clients.load(ordering: .relaxed) }
        set { clients.store(newValue, ordering: .relaxed) }
    }

    /// The policy for a full cache.
    package var eviction: Eviction {
        get { refuses.load(ordering: .relaxed) ? .refuse : .evict }
        set { refuses.store(newValue == .refuse, ordering: .relaxed) }
    }

    /// `limits.outputMax`, bytes.
    package var outputMax: Int { output.load(ordering: .relaxed) }
    /// `limits.upstashBodyMax`, bytes.
    package var upstashBodyMax: Int { upstashBody.load(ordering: .relaxed) }
    /// `jobs.payloadMax`, bytes.
    package var jobPayloadMax: Int { jobPayload.load(ordering: .relaxed) }
    /// `limits.bodyRateMin`, bytes a second.
    package var bodyRateMin: Int { bodyRate.load(ordering: .relaxed) }
    package var pipelineMax: Int { pipeline.load(ordering: .relaxed) }
    /// `limits.requestTimeout`.
    package var requestTime: Interval { .milliseconds(requestMilliseconds.load(ordering: .relaxed)) }
    /// `limits.drainTimeout`.
    package var drainTime: Interval { .milliseconds(drainMilliseconds.load(ordering: .relaxed)) }
    /// `limits.drainDelay`.
    package var drainDelay: Interval { .milliseconds(drainDelayMilliseconds.load(ordering: .relaxed)) }
    package var replicas: Int { copies.load(ordering: .relaxed) }
    /// The generation of the settings file.
    var generation: Int { fileGeneration.load(ordering: .relaxed) }
}
