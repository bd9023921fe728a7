package import Cluster
package import Raft

/// Where the log of each job partition begins. All nodes of a cluster store the same manifest on disk.
package struct JobManifest: Hashable, Sendable {
    package struct Partition: Hashable, Sendable {
        /// A random id, which changes when the partition is founded again.
        package let logID: UInt64
        /// The first voter, and the only one that may make the first file. Others join it (job rule: bootstrap).
        package let founder: RaftMember

        package init(logID: UInt64, founder: RaftMember) {
            self.logID = logID
            self.founder = founder
        }
    }

    /// A random id, chosen once in the life of a cluster, when jobs begin.
    package let id: UInt64
    /// Rises when partitions begin anew, and with each attempt to begin.
    package let revision: UInt32
    package let partitions: [Partition]

    package init(id: UInt64, revision: UInt32, partitions: [Partition]) {
        self.id = id
        self.revision = revision
        self.partitions = partitions
    }

    package subscript(id: JobPartitionID) -> Partition { partitions[Int(id.rawValue)] }
}

extension WireWriter {
    package mutating func append(_ manifest: JobManifest) {
        append(manifest.id)
        append(manifest.revision)
        append(UInt16(manifest.partitions.count))
        for partition in manifest.partitions {
            append(partition.logID)
            append(partition.founder)
        }
    }
}

extension WireReader {
    package mutating func jobManifest() throws(WireError) -> JobManifest {
        let id: UInt64 = try number()
        let revision: UInt32 = try number()
        let count = Int(try number(UInt16.self))
        guard 1...JobPartitionID.countMax ~= count else { throw .invalid }
        var partitions: [JobManifest.Partition] = []
        for _ in 0..<count {
            partitions.append(JobManifest.Partition(logID: try number(), founder: try raftMember()))
        }
        return JobManifest(id: id, revision: revision, partitions: partitions)
    }
}

/// A request to another node about the manifest, sent over the control link.
package enum JobManifestQuestion: Hashable, Sendable {
    /// Asks for the node's manifest, if its revision is above this one. Pass 0 for any revision.
    case know(above: UInt32)
    /// Asks the node to store this draft and no other. `roster` is the version that the draft was made for.
    case agree(JobManifest, roster: RosterVersion)
    /// Announces that all nodes have agreed to this manifest.
    case begun(JobManifest)

    private enum Kind: UInt8 {
        case know = 1
        case agree = 2
        case begun = 3
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 64)
        switch self {
        case .know(let revision):
            writer.append(Kind.know.rawValue)
            writer.append(revision)
        case .agree(let manifest, let roster):
            writer.append(Kind.agree.rawValue)
            writer.append(UInt32(roster.generation))
            writer.append(roster.hash)
            writer.append(manifest)
        case .begun(let manifest):
            writer.append(Kind.begun.rawValue)
            writer.append(manifest)
        }
        return writer.bytes
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        switch try reader.word(Kind.self) {
        case .know: self = .know(above: try reader.number())
        case .agree:
            let roster = RosterVersion(generation: Int(try reader.number(UInt32.self)), hash: try reader.number())
            self = .agree(try reader.jobManifest(), roster: roster)
        case .begun: self = .begun(try reader.jobManifest())
        }
        try reader.finish()
    }
}

package enum JobManifestAnswer: Hashable, Sendable {
    /// The node has no newer manifest, or cannot agree now.
    case no
    /// The node has accepted the manifest.
    case agreed
    /// Jobs have begun, with this manifest.
    case begun(JobManifest)
    /// The node has already agreed to another draft, which has this revision.
    case promised(UInt32)

    private enum Kind: UInt8 {
        case no = 1
        case agreed = 2
        case begun = 3
        case promised = 4
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: 64)
        switch self {
        case .no: writer.append(Kind.no.rawValue)
        case .agreed: writer.append(Kind.agreed.rawValue)
        case .begun(let manifest):
            writer.append(Kind.begun.rawValue)
            writer.append(manifest)
        case .promised(let revision):
            writer.append(Kind.promised.rawValue)
            writer.append(revision)
        }
        return writer.bytes
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        switch try reader.word(Kind.self) {
        case .no: self = .no
        case .agreed: self = .agreed
        case .begun: self = .begun(try reader.jobManifest())
        case .promised: self = .promised(try reader.number())
        }
        try reader.finish()
    }
}
