package import Reactor

/// A snapshot file being written. It replaces the previous snapshot once it is complete. All calls block.
final class SnapshotFile: @unchecked Sendable {
    // Used by one thread at a time: each file operation finishes before the next one starts.

    private let draft: AtomicFile
    private var blocks: UInt64 = 0

    init(_ path: String, _ header: SnapshotHeader) throws(HostFile.Failure) {
        draft = try AtomicFile(of: path)
        try append([header.block])
    }

    func append(_ blocks: [SnapshotBlock]) throws(HostFile.Failure) {
        for block in blocks {
            try draft.append(block.head(at: draft.count).span)
            try draft.append(block.contents.span)
        }
        self.blocks += UInt64(blocks.count)
    }

    /// Finishes the file and returns its size in bytes.
    func commit() throws(HostFile.Failure) -> Int {
        try append([.end(behind: blocks)])
        try draft.commit()
        return draft.count
    }

    func discard() { draft.discard() }
}

extension SnapshotScanner {
    /// Opens a file that may be damaged. Throws if it is missing or cannot be opened.
    package init(of path: String) throws(HostFile.Failure) {
        let file = try StoredFile(path)
        self.init(byteCount: file.count) { file.bytes(at: $0, $1) }
    }
}
