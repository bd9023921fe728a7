package import Cluster
package import Reactor

/// One block of a backup file. docs/internals/formats.md describes the format, which every later release must read.
package enum BackupBlock: Hashable, Sendable {
    case header(BackupHeader)
    case jobs(JobPiece)
    case settings([Setting])
    /// Entries as `EntryCodec` writes them.
    case cache([[UInt8]])
    case end
    /// The reason why the node could not finish. It goes in the file because the HTTP status has already been sent.
    case failure(String)

    /// A piece of a job partition's database. One at offset 0 replaces all earlier pieces of its partition.
    package struct JobPiece: Hashable, Sendable {
        package var partition: UInt16 = 0
        package var offset: UInt64 = 0
        /// The size of the whole database, or 0 if the partition has never had a job.
        package var size: UInt64 = 0
        package var queues = 0
        /// The partition's jobs, by the name of their state.
        package var jobs: [String: Int] = [:]
        package var bytes: [UInt8] = []

        package init() {}
    }

    /// A value of the registry.
    package struct Setting: Hashable, Sendable {
        package let key: String
        package let value: [UInt8]
        package let author: String
        package let reason: String
        package let until: WallTime?
    }

    enum Kind: UInt8 {
        case header = 1
        case jobs = 2
        case settings = 3
        case cache = 4
        case end = 5
        case failure = 6
    }
}

/// The number at the start of a backup. It says which databases were durable. The keys of the others are among the
/// cache's entries.
package enum BackupFormat: UInt32, Sendable {
    /// Databases 0 to 7 were caches.
    case cacheZero = 1
    /// Databases 1 to 7 were caches.
    case durableZero = 2
    /// Databases 0 to 15 were durable.
    case allDurable = 3
}

package struct BackupHeader: Hashable, Sendable {
    package let cluster: String
    /// The release that wrote it.
    package let version: String
    package let time: WallTime
    package let jobPartitions: Int
    package let hasCache: Bool
    package var format = BackupFormat.cacheZero

    package init(cluster: String, version: String, time: WallTime, jobPartitions: Int, hasCache: Bool) {
        self.cluster = cluster
        self.version = version
        self.time = time
        self.jobPartitions = jobPartitions
        self.hasCache = hasCache
    }
}

extension BackupBlock.Setting {
    package init(_ record: RegistryRecord) {
        self.init(
            key: record.key, value: record.value ?? [], author: record.author, reason: record.reason,
            until: record.until)
    }
}

/// Frames blocks:
///
///     file   "TRIBEBAK" | format 4 | block …
///     block  kind 1 | length 4 | contents | checksum 8
///
/// Each checksum is seeded with the one before it, so a block that is missing, moved or from another backup is noticed.
/// The first is seeded with the format minus one.
package struct BackupWriter: Sendable {
    private var checksum: UInt64 = 0

    static let magic = Array("TRIBEBAK".utf8)

    package init() {}

    /// Encodes a block. The header must come first; its bytes include the file's magic and format number.
    package mutating func bytes(of block: BackupBlock) -> [UInt8] {
        var writer = WireWriter()
        if case .header(let header) = block {
            let format = header.format.rawValue
            writer.append(raw: Self.magic)
            writer.append(format)
            checksum = UInt64(format - 1)
        }
        let start = writer.bytes.count
        writer.append(block.kind.rawValue)
        writer.append(sized: block.write)
        let bytes = writer.bytes
        checksum = XXH3.hash(bytes.span.extracting(start...), seed: checksum)
        writer.append(checksum)
        return writer.bytes
    }
}

extension BackupBlock {
    fileprivate var kind: Kind {
        switch self {
        case .header: .header
        case .jobs: .jobs
        case .settings: .settings
        case .cache: .cache
        case .end: .end
        case .failure: .failure
        }
    }

    fileprivate func write(to writer: inout WireWriter) {
        switch self {
        case .header(let header):
            writer.append(text: header.cluster)
            writer.append(text: header.version)
            writer.append(header.time)
            writer.append(UInt16(header.jobPartitions))
            writer.append(header.hasCache)
        case .jobs(let piece):
            writer.append(piece.partition)
            writer.append(piece.offset)
            writer.append(piece.size)
            writer.append(count: piece.queues)
            writer.append(list: piece.jobs.sorted { $0.key < $1.key }) { writer, jobs in
                writer.append(text: jobs.key)
                writer.append(count: jobs.value)
            }
            writer.append(data: piece.bytes)
        case .settings(let settings):
            writer.append(list: settings) { writer, setting in
                writer.append(text: setting.key)
                writer.append(data: setting.value)
                writer.append(text: setting.author)
                writer.append(text: setting.reason)
                writer.append(optional: setting.until) { $0.append($1) }
            }
        case .cache(let entries): writer.append(list: entries) { $0.append(data: $1) }
        case .end: break
        case .failure(let reason): writer.append(text: reason)
        }
    }

    init(_ kind: Kind, reading contents: Span<UInt8>) throws(WireError) {
        var reader = WireReader(contents)
        switch kind {
        case .header:
            self = .header(
                BackupHeader(
                    cluster: try reader.text(), version: try reader.text(), time: try reader.time(),
                    jobPartitions: Int(try reader.number(UInt16.self)), hasCache: try reader.flag()))
        case .jobs:
            var piece = JobPiece()
            piece.partition = try reader.number()
            piece.offset = try reader.number()
            piece.size = try reader.number()
            piece.queues = try Self.count(&reader)
            for _ in 0..<(try reader.number(UInt32.self)) {
                let state = try reader.text()
                piece.jobs[state] = try Self.count(&reader)
            }
            piece.bytes = try reader.data()
            self = .jobs(piece)
        case .settings:
            self = .settings(
                try reader.list(max: contents.count) { reader throws(WireError) in
                    Setting(
                        key: try reader.text(), value: try reader.data(), author: try reader.text(),
                        reason: try reader.text(), until: try reader.optionalTime())
                })
        case .cache:
            self = .cache(try reader.list(max: contents.count) { reader throws(WireError) in try reader.data() })
        case .end: self = .end
        case .failure: self = .failure(try reader.text())
        }
        try reader.finish()
    }

    /// Reads a count, limited to 32 bits so that sums of counts cannot overflow.
    private static func count(_ reader: inout WireReader) throws(WireError) -> Int {
        let count = try reader.count()
        guard count <= UInt32.max else { throw .invalid }
        return count
    }
}
