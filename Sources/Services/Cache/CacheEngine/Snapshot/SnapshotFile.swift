package import Reactor

/// A snapshot on its way to the disk. It takes the place of the last one when it is whole. Blocking.
final class SnapshotFile: @unchecked Sendable {
    // Has one user at a time, who hands it on with the work.

    private let draft: DraftFile
    private var blocks: UInt64 = 0

    init(_ path: String, _ header: SnapshotHeader) throws(HostFile.Fault) {
        draft = try DraftFile(of: path)
        try append([header.block])
    }

    func append(_ blocks: [SnapshotBlock]) throws(HostFile.Fault) {
        for block in blocks {
            try draft.append(block.head(at: draft.count).span)
            try draft.append(block.contents.span)
        }
        self.blocks += UInt64(blocks.count)
    }

    /// Returns the bytes that it has.
    func commit() throws(HostFile.Fault) -> Int {
        try append([.end(behind: blocks)])
        try draft.commit()
        return draft.count
    }

    func discard() { draft.discard() }
}

extension SnapshotScanner {
    /// Reads a file that may be damaged; throws if there is none that can be opened.
    package init(of path: String) throws(HostFile.Fault) {
        let file = try StoredFile(path)
        self.init(byteCount: file.count) { file.bytes(at: $0, $1) }
    }
}
