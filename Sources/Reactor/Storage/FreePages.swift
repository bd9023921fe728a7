/// The pages of a database file whose contents SQLite never reads: the leaves of its free list. A copy of the file may
/// have zeros in their place. The list's trunks are free too, but they hold the list, so they must stay.
///
/// The layout is in https://www.sqlite.org/fileformat.html#the_freelist.
package struct FreePages {
    /// Indexed by page number, which begins at 1.
    private var isLeaf: [Bool]
    private let pageBytes: Int

    /// Where the file's header names the first trunk.
    private static let firstTrunkOffset = 32
    private static let numberBytes = 4
    /// A trunk has the number of the next trunk and the count of its leaves, and then the leaves' numbers.
    private static let trunkHeadNumbers = 2

    /// Reads the file as the last WAL checkpoint left it, which had `fileBytes`.
    ///
    /// A damaged list ends the walk, or marks a page in use. `Database.verify` finds either in the copy, because the
    /// copy has the same list.
    package init(in database: Database, fileBytes: Int) throws(DatabaseError) {
        pageBytes = database.pageBytes
        let count = fileBytes / pageBytes
        isLeaf = [Bool](repeating: false, count: count + 1)
        func isListable(_ page: Int) -> Bool { page > 1 && page <= count }

        let leavesMax = pageBytes / Self.numberBytes - Self.trunkHeadNumbers
        var trunks: Set<Int> = []
        var trunk = Self.number(0, in: try database.readFile(at: Self.firstTrunkOffset, Self.numberBytes))
        while isListable(trunk), trunks.insert(trunk).inserted {
            let page = try database.readFile(at: (trunk - 1) * pageBytes, pageBytes)
            for index in 0..<min(Self.number(1, in: page), leavesMax) {
                let leaf = Self.number(Self.trunkHeadNumbers + index, in: page)
                if isListable(leaf) { isLeaf[leaf] = true }
            }
            trunk = Self.number(0, in: page)
        }
        for trunk in trunks { isLeaf[trunk] = false }
    }

    func hasPage(at offset: Int) -> Bool { isLeaf[offset / pageBytes + 1] }

    /// Fills the leaves among `bytes` with zeros. They must be whole pages of the file, from `offset` on.
    package func erase(in bytes: inout [UInt8], at offset: Int) {
        precondition(offset % pageBytes == 0 && bytes.count % pageBytes == 0, "\(bytes.count) bytes at \(offset)")
        for start in stride(from: 0, to: bytes.count, by: pageBytes) where hasPage(at: offset + start) {
            bytes.replaceSubrange(start..<start + pageBytes, with: repeatElement(0, count: pageBytes))
        }
    }

    /// Numbers are big-endian.
    private static func number(_ index: Int, in bytes: [UInt8]) -> Int {
        bytes[numberBytes * index..<numberBytes * (index + 1)].reduce(0) { $0 << 8 | Int($1) }
    }
}
