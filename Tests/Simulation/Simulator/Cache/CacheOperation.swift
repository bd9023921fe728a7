import Cluster
import Reactor
import Replication
import TestSupport

/// A client's operation on one key, and its effect when executed.
struct CacheOperation: Hashable, Sendable {
    enum Kind: UInt8, CaseIterable, Sendable {
        case get, put, delete, increment
        /// Stores `number` if the value is `expected`.
        case compareAndSet
        /// Gives what is there another end.
        case expire
        /// On lists. The last two take from the partition's other list.
        case push, pop, move, rename
    }

    /// Unique within the run, counting from 1. A put stores this number, so a value identifies its writer.
    let number: UInt64
    let partition: PartitionID
    let key: UInt64
    let kind: Kind
    var expected: UInt64 = 0
    /// How long a value lives; 0: for ever.
    var time: Interval = 0
    /// Copies beyond the primary; nil: as many as usual.
    var acks: UInt8?
    /// How long the client waits.
    var patience: Interval = 5_000

    var isChange: Bool { kind != .get }
    var isOnList: Bool { CacheLayout.use(of: key) == .list }

    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 48)
        writer.append(number)
        writer.append(partition.rawValue)
        writer.append(key)
        writer.append(kind.rawValue)
        writer.append(expected)
        writer.append(time)
        writer.append(acks ?? .max)
        writer.append(patience)
        return writer.bytes
    }

    init(
        number: UInt64, partition: PartitionID, key: UInt64, kind: Kind, expected: UInt64 = 0, time: Interval = 0,
        acks: UInt8? = nil, patience: Interval = 5_000
    ) {
        self.number = number
        self.partition = partition
        self.key = key
        self.kind = kind
        self.expected = expected
        self.time = time
        self.acks = acks
        self.patience = patience
    }

    init(_ bytes: [UInt8]) throws(WireError) {
        var reader = WireReader(bytes.span)
        number = try reader.number()
        partition = PartitionID(rawValue: try reader.number())
        key = try reader.number()
        kind = try reader.word()
        expected = try reader.number()
        time = try reader.interval()
        let acks = try reader.number(UInt8.self)
        self.acks = acks == .max ? nil : acks
        patience = try reader.interval()
        try reader.finish()
    }
}

/// The result of an operation. It is the answer to the client, and is remembered for a write.
struct CacheOutcome: Hashable, Sendable {
    /// The key's value after the operation. Nil if the key does not exist.
    var value: UInt64?
    /// The version of the entry, or of the tombstone that a delete left.
    var version = Version.zero
    /// It has written something.
    var isWritten = false
    /// The number of the operation.
    var operation: UInt64 = 0

    var bytes: [UInt8] {
        var writer = WireWriter(capacity: 32)
        writer.append(value != nil)
        writer.append(value ?? 0)
        writer.append(version.time)
        writer.append(version.node)
        writer.append(isWritten)
        writer.append(operation)
        return writer.bytes
    }

    init(value: UInt64? = nil, version: Version = .zero, isWritten: Bool = false) {
        self.value = value
        self.version = version
        self.isWritten = isWritten
    }

    init(_ bytes: [UInt8]) throws(WireError) {
        var reader = WireReader(bytes.span)
        let hasValue = try reader.flag()
        let value = try reader.number(UInt64.self)
        self.value = hasValue ? value : nil
        let time = try reader.number(UInt64.self)
        version = Version(time: time, node: try reader.number())
        isWritten = try reader.flag()
        operation = try reader.number()
        try reader.finish()
    }
}

extension CacheOperation {
    /// Computes the operation's result on `store`. `stamp` supplies new versions.
    func run(
        on store: borrowing NaiveReplicaStore, now wall: WallTime, stamp: () -> Version
    ) -> (outcome: CacheOutcome, entry: ReplicaEntry?) {
        let held = store.held[key].flatMap { entry in
            let end = NaiveReplicaStore.end(of: entry)
            return (end > 0 && end <= wall) || entry.version <= store.hiddenThrough ?? .zero ? nil : entry
        }
        let value = held.flatMap { _ in store.value(key) }
        func write(_ value: UInt64, until end: WallTime) -> (CacheOutcome, ReplicaEntry?) {
            let version = stamp()
            return (
                CacheOutcome(value: value, version: version, isWritten: true),
                NaiveReplicaStore.put(key, value, version, expires: end)
            )
        }
        let end = time == 0 ? 0 : wall + time
        let unchanged = CacheOutcome(value: value, version: held?.version ?? .zero)
        switch kind {
        case .get: return (unchanged, nil)
        case .push, .pop, .move, .rename: preconditionFailure("an operation on a list")
        case .put: return write(number, until: end)
        case .increment: return write((value ?? 0) + 1, until: 0)
        case .compareAndSet: return value == expected ? write(number, until: end) : (unchanged, nil)
        case .expire: return value.map { write($0, until: end) } ?? (unchanged, nil)
        case .delete:
            let version = stamp()
            return (CacheOutcome(version: version, isWritten: true), NaiveReplicaStore.delete(key, version))
        }
    }
}
