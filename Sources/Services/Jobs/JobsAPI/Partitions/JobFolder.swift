import Cluster
import JobEngine
import Raft
import Reactor

/// A node's job metadata on disk: the manifest, and the logs that the node has founded. Used on the first loop. Files
/// are written one at a time in libuv's thread pool.
final class JobFolder {
    private struct Contents: Hashable, Sendable {
        var record = JobBootstrap.Record()
        /// For each partition, the last log that this node founded.
        var founded: [UInt16: UInt64] = [:]
    }

    /// Nil if jobs are kept in memory.
    private let folder: String?
    private let own: RaftMember
    private let loop: EventLoop
    private var contents: Contents
    /// The current manifest, once it has been saved to disk.
    private(set) var keptManifest: JobManifest?
    private var isWriting = false
    private var waiting: [(HostFile.Failure?) -> Void] = []

    private static let format: UInt8 = 2
    private static let bytesMax = 1 << 20

    /// Reads the metadata file, blocking the thread. If `folder` is nil, nothing is read or saved.
    init(_ folder: String?, own: RaftMember, loop: EventLoop) throws(HostFile.Failure) {
        self.folder = folder
        self.own = own
        self.loop = loop
        contents = Contents()

        guard let file, HostFile.status(of: file) != nil else { return }
        let bytes = try HostFile.contents(of: file, bytesMax: Self.bytesMax)
        do throws(WireError) {
            contents = try Self.read(bytes.span)
            keptManifest = contents.record.manifest
        } catch {
            // Fail rather than start afresh: without the manifest, an empty queue could replace a full one.
            let reason =
                (bytes.first ?? 0) > Self.format
                ? "a later release of Tribe wrote it: run that release or a newer one"
                : "it is damaged: move it away, and the node learns it again from the others"
            throw HostFile.Failure(path: file, reason: reason)
        }
    }

    private var file: String? { folder.map { "\($0)/jobs" } }

    var record: JobBootstrap.Record { contents.record }

    // MARK: Files of partitions

    func file(of id: JobPartitionID) -> JobFile? { folder.map { JobFile(of: id, in: $0) } }

    /// Decides how the founder of a log may open its file.
    func purpose(of id: JobPartitionID, logID: UInt64) -> JobOpening.Purpose {
        contents.founded[id.rawValue] == logID ? .resume : .found
    }

    /// Records that this node has founded the log. Calls `completion` once that is on disk, or with the failure.
    func noteFounded(_ id: JobPartitionID, logID: UInt64, completion: @escaping (HostFile.Failure?) -> Void) {
        contents.founded[id.rawValue] = logID
        save { [self] failure in
            if failure != nil { contents.founded[id.rawValue] = nil }
            completion(failure)
        }
    }

    // MARK: The manifest

    func saveRecord(_ record: JobBootstrap.Record, completion: @escaping (HostFile.Failure?) -> Void) {
        if let manifest = record.manifest {
            for id in contents.record.forgotten(in: manifest, by: own) {
                contents.founded[id.rawValue] = manifest[id].logID
            }
        }
        contents.record = record
        save { [self] failure in
            if failure == nil { keptManifest = record.manifest }
            completion(failure)
        }
    }

    private func save(completion: @escaping (HostFile.Failure?) -> Void) {
        guard file != nil else { return completion(nil) }
        waiting.append(completion)
        if !isWriting { write() }
    }

    private func write() {
        guard let file, !waiting.isEmpty else { return }
        let bytes = Self.bytes(of: contents)
        let served = waiting
        isWriting = true
        waiting = []

        loop.offload {
            do throws(HostFile.Failure) {
                try HostFile.replace(file, with: bytes)
                return HostFile.Failure?.none
            } catch {
                return error
            }
        } completion: { [self] failure in
            isWriting = false
            for completion in served { completion(failure) }
            write()
        }
    }

    // MARK: On the disk: format 1 | checksum 8 | manifest | draft | unused 2 | founded logs

    private static func bytes(of contents: Contents) -> [UInt8] {
        var body = WireWriter(capacity: 1_024)
        for manifest in [contents.record.manifest, contents.record.draft] {
            body.append(manifest != nil)
            if let manifest { body.append(manifest) }
        }
        body.append(UInt16(0))
        body.append(UInt16(contents.founded.count))
        for (partition, logID) in contents.founded.sorted(by: { $0.key < $1.key }) {
            body.append(partition)
            body.append(logID)
        }

        var writer = WireWriter(capacity: body.bytes.count + 9)
        writer.append(format)
        writer.append(XXH3.hash(body.bytes.span, seed: 0))
        writer.append(raw: body.bytes)
        return writer.bytes
    }

    private static func read(_ bytes: Span<UInt8>) throws(WireError) -> Contents {
        var reader = WireReader(bytes)
        guard try reader.number(UInt8.self) == format else { throw .invalid }
        let checksum: UInt64 = try reader.number()
        guard bytes.count > 9, XXH3.hash(bytes.extracting(9...), seed: 0) == checksum else { throw .invalid }

        var contents = Contents()
        if try reader.flag() { contents.record.manifest = try reader.jobManifest() }
        if try reader.flag() { contents.record.draft = try reader.jobManifest() }
        guard try reader.number(UInt16.self) == 0 else { throw .invalid }
        for _ in 0..<(try reader.number(UInt16.self)) {
            let partition: UInt16 = try reader.number()
            contents.founded[partition] = try reader.number()
        }
        try reader.finish()
        return contents
    }
}
