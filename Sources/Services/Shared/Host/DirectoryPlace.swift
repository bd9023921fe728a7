/// Where a data directory is in use. A directory that finds itself elsewhere may be a copy.
///
/// The inode would tell copies too, but some file systems give out other numbers after each mount.
struct DirectoryPlace: Equatable, Sendable {
    /// In nanoseconds, or 0 if the file system keeps none. `cp`, `rsync`, `tar` and copied volumes change it.
    let birth: UInt64
    /// The node's peer address, which tells a clone of the whole disk.
    let address: String
    let isAlone: Bool

    func hasMoved(since former: DirectoryPlace) -> Bool {
        if birth != former.birth, birth != 0, former.birth != 0 { return true }
        // A server that gets its first peers leaves the loopback address, and none of them could vouch for it.
        return address != former.address && (isAlone || !former.isAlone)
    }

    var line: [UInt8] { Array("\(birth) \(address) \(isAlone ? "alone" : "shared")\n".utf8) }
}

extension DirectoryPlace {
    init?(line: [UInt8]) {
        let words = String(decoding: line, as: UTF8.self).split(whereSeparator: \.isWhitespace)
        guard words.count == 3, let birth = UInt64(words[0]) else { return nil }
        self.init(birth: birth, address: String(words[1]), isAlone: words[2] == "alone")
    }
}
