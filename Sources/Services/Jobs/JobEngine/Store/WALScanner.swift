/// Tells a damaged write-ahead log from one that a crash has torn (job rule: WAL damage). A pure core: give it the
/// header, then each whole frame. The format is that of SQLite's "Database File Format", section 4, with big-endian
/// numbers:
///
///     header  magic 4 | version 4 | page size 4 | checkpoint 4 | salts 8 | checksum 8
///     frame   page number 4 | pages after a commit, or else 0: 4 | salts 8 | checksum 8 | page
///
/// SQLite ends the log at the first bad frame, and reports nothing. That is right after a power cut, which can tear
/// only the last transaction. But a transaction begins only after the commit before it was synced. So a commit beyond
/// the bad place, with a whole transaction chained to it, proves that the bad place was once safely on the disk.
///
/// That commit must pass its own checksum. A sector can end within a frame's header, so a power cut can leave the
/// commit field of an older log in front of the new salts.
struct WALScanner {
    static let headerBytes = 32
    private static let frameHeaderBytes = 24
    /// The lowest bit of the stored number says that checksums read big-endian words.
    private static let magic: UInt32 = 0x377F_0682
    /// The page size that `Database` uses. It is assumed if the header is bad.
    static let usualPageBytes = 4_096

    let frameBytes: Int
    /// The length of the log through the last commit that SQLite will accept.
    private(set) var validBytes = 0
    private(set) var isDamaged = false

    /// Nil if the header is bad. Frames with other salts are left over from before a WAL checkpoint.
    private let headerSalts: UInt64?
    private let isBigEndian: Bool
    private var offset = headerBytes
    private var previousChecksum: UInt64
    private var isPastBadPlace: Bool
    /// The salts of a commit beyond the bad place, as long as all later frames chain from it.
    private var chainSalts: UInt64?

    init(header: Span<UInt8>) {
        let magic = Self.word(header, at: 0)
        let pageBytes = Int(Self.word(header, at: 8))
        previousChecksum = Self.pair(header, at: 24)
        let isSound =
            magic & ~1 == Self.magic && pageBytes.nonzeroBitCount == 1 && (512...65_536).contains(pageBytes)
            && Self.checksum(of: header.extracting(first: 24), after: 0, isBigEndian: magic & 1 == 1)
                == previousChecksum

        isBigEndian = isSound && magic & 1 == 1
        headerSalts = isSound ? Self.pair(header, at: 16) : nil
        frameBytes = Self.frameHeaderBytes + (isSound ? pageBytes : Self.usualPageBytes)
        isPastBadPlace = !isSound
    }

    mutating func scan(frame: Span<UInt8>) {
        precondition(frame.count == frameBytes, "a frame of \(frame.count) bytes")
        let salts = Self.pair(frame, at: 8)
        let isSound = salts == (headerSalts ?? salts) && followsPrevious(frame)
        previousChecksum = Self.pair(frame, at: 16)
        offset += frameBytes

        if !isSound { isPastBadPlace = true }
        if !isSound || salts != chainSalts { chainSalts = nil }
        guard isSound, Self.word(frame, at: 4) != 0 else { return }
        if !isPastBadPlace {
            validBytes = offset
        } else if chainSalts == nil {
            chainSalts = salts
        } else {
            isDamaged = true
        }
    }

    private func followsPrevious(_ frame: Span<UInt8>) -> Bool {
        guard Self.word(frame, at: 0) != 0 else { return false }
        let head = Self.checksum(of: frame.extracting(first: 8), after: previousChecksum, isBigEndian: isBigEndian)
        let page = frame.extracting(droppingFirst: Self.frameHeaderBytes)
        return Self.checksum(of: page, after: head, isBigEndian: isBigEndian) == Self.pair(frame, at: 16)
    }

    private static func checksum(of bytes: Span<UInt8>, after previous: UInt64, isBigEndian: Bool) -> UInt64 {
        var first = UInt32(previous >> 32)
        var second = UInt32(truncatingIfNeeded: previous)
        for offset in stride(from: 0, to: bytes.count, by: 8) {
            let even = word(bytes, at: offset)
            let odd = word(bytes, at: offset + 4)
            first &+= (isBigEndian ? even : even.byteSwapped) &+ second
            second &+= (isBigEndian ? odd : odd.byteSwapped) &+ first
        }
        return UInt64(first) << 32 | UInt64(second)
    }

    private static func word(_ bytes: Span<UInt8>, at offset: Int) -> UInt32 {
        let high = UInt32(bytes[offset]) << 24 | UInt32(bytes[offset + 1]) << 16
        return high | UInt32(bytes[offset + 2]) << 8 | UInt32(bytes[offset + 3])
    }

    private static func pair(_ bytes: Span<UInt8>, at offset: Int) -> UInt64 {
        UInt64(word(bytes, at: offset)) << 32 | UInt64(word(bytes, at: offset + 4))
    }
}
