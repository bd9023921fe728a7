/// Memory for one table's records: blocks of about fifty sizes in 64 KiB pages, within one reserved address range.
///
/// A *ref* identifies a block. It is a 32-bit offset in 16-byte units, so resolving it takes one addition and refs can
/// address 64 GiB. Page 0 is never handed out, so no ref is zero. Pages are taken lowest first and returned to the
/// kernel when empty.
///
/// A page belongs to one size class until it is empty. A class keeps its pages with free blocks in eight lists by
/// fullness, and allocates from the fullest so that the emptiest drain. Pages that do not drain are evacuated by the
/// table, because only it can move a record (`CacheTable+Evacuation`). The arena picks the class (`roomiestClass`) and
/// keeps new blocks out of the page (`beginEvacuation`). So, unlike in memcached's slabs, memory never stays tied to a
/// size that is no longer used.
///
/// A block in use has the `live` bit in its flags (`RecordFlags`). A free block lacks it and links to the next free
/// one.
@safe
struct CacheArena: ~Copyable {
    static let pageBytes = 64 << 10
    static let unitBytes = 16
    static let pageUnits = pageBytes / unitBytes
    /// The most bytes that refs can address.
    static let reservationMax = 64 << 30
    static let noPage: UInt32 = 0

    /// The start of the pages. The page table follows the last page.
    private let base: UnsafeMutableRawPointer
    private let reservedBytes: Int
    let pageLimit: Int
    let classes = SizeClasses()
    /// The bookkeeping for each page, indexed by page number.
    let pages: PageTable
    /// The pages with free blocks, indexed by size class.
    private var shelves: [PageShelf]
    /// One bit per size class, set if the class has a page's worth of free blocks and so could give up a page.
    private var roomyClasses: UInt64 = 0
    /// One bit per page, set while the page is in use.
    private var taken: ZeroedWords
    /// The search for a free page starts at this word of `taken`, because all earlier words are full.
    private var lowestRoom = 0
    private(set) var pageCount = 0
    /// The number of blocks freed so far, which wraps. While it stays the same, no record has gone or moved.
    private(set) var freeCount: UInt32 = 0
    /// The page that is being emptied by moving its records to other pages (*evacuation*), or zero for none.
    private(set) var evacuating: UInt32 = Self.noPage
    /// The index of the block in that page at which the search for records resumes.
    private var evacuationPosition = 0

    /// Reserves addresses, not memory. `bytes` is rounded down to pages.
    init(reserving bytes: Int) throws(CacheError) {
        let limit = min(bytes, Self.reservationMax) / Self.pageBytes
        precondition(limit >= 2, "an arena of \(bytes) bytes")
        guard let start = unsafe PageMapping.reserve(limit * Self.pageCost) else {
            throw .noAddressSpace(bytes: limit * Self.pageCost)
        }
        unsafe base = start
        pageLimit = limit
        reservedBytes = limit * Self.pageCost
        pages = unsafe PageTable(start + limit * Self.pageBytes, count: limit)
        taken = ZeroedWords(count: (limit + 63) / 64)
        taken[0] = 1
        shelves = []
        precondition(classes.count <= 64, "a bit per class")
        for index in 0..<classes.count {
            shelves.append(PageShelf(blocksPerPage: Self.pageBytes / classes.bytes(index)))
        }
    }

    deinit {
        unsafe PageMapping.unmap(base, reservedBytes)
    }

    /// The size of a page plus its entry in the page table.
    static let pageCost = pageBytes + PageTable.entryBytes

    @inline(__always)
    func record(_ ref: UInt32) -> CacheRecord {
        unsafe CacheRecord(base + Int(ref) * Self.unitBytes)
    }

    @inline(__always)
    func sizeClass(of ref: UInt32) -> Int {
        Int(pages[ref / UInt32(Self.pageUnits)].sizeClass)
    }

    /// Sums a byte of each cache line among the first `bytesMax` of a block, which makes the processor fetch them.
    @inline(__always)
    func touch(_ ref: UInt32, bytesMax: Int) -> UInt8 {
        let block = unsafe (base + Int(ref) * Self.unitBytes).assumingMemoryBound(to: UInt8.self)
        let last = min(blockBytes(of: ref), bytesMax) - 1
        var sum: UInt8 = 0
        for offset in stride(from: 0, to: bytesMax + 64, by: 64) { sum &+= unsafe block[min(offset, last)] }
        return sum
    }

    func blockBytes(of ref: UInt32) -> Int {
        classes.bytes(sizeClass(of: ref))
    }

    /// Whether allocating a block of this size class would need a new page.
    @inline(__always)
    func needsPage(_ sizeClass: Int) -> Bool {
        shelves[sizeClass].filledLevels == 0
    }

    /// The number of new pages needed for `count` more blocks of the class.
    func pagesNeeded(for count: Int, _ sizeClass: Int) -> Int {
        let missing = max(0, count - shelves[sizeClass].freeBlocks)
        let perPage = shelves[sizeClass].blocksPerPage
        return (missing + perPage - 1) / perPage
    }

    var freeBytes: Int {
        var sum = 0
        for index in 0..<classes.count {
            sum += shelves[index].freeBlocks * classes.bytes(index)
        }
        return sum
    }

    /// Returns a block of the class, not yet marked live, or nil if the address range is used up.
    mutating func allocate(_ sizeClass: Int) -> UInt32? {
        if needsPage(sizeClass) {
            guard takePage(sizeClass) else { return nil }
        }
        let number = shelves[sizeClass].fullest
        let unit = takeBlock(of: number, sizeClass)
        shelve(number, sizeClass)
        addRoom(-1, sizeClass)
        return number * UInt32(Self.pageUnits) + UInt32(unit)
    }

    private mutating func takeBlock(of number: UInt32, _ sizeClass: Int) -> UInt16 {
        pages[number].used += 1
        let head = pages[number].freeHead
        if head != CachePage.noBlock {
            pages[number].freeHead = block(number, head).nextFree
            return head
        }
        let unit = Int(pages[number].fresh) * classes.bytes(sizeClass) / Self.unitBytes
        pages[number].fresh += 1
        return UInt16(unit)
    }

    private func block(_ number: UInt32, _ unit: UInt16) -> CacheRecord {
        record(number * UInt32(Self.pageUnits) + UInt32(unit))
    }

    /// Frees a block, and its page too if that becomes empty.
    mutating func free(_ ref: UInt32) {
        let number = ref / UInt32(Self.pageUnits)
        let sizeClass = sizeClass(of: ref)
        let record = record(ref)
        precondition(record.flags.isLive, "block \(ref) is free already")
        freeCount &+= 1
        record.markFree(next: pages[number].freeHead)
        pages[number].freeHead = UInt16(ref % UInt32(Self.pageUnits))
        pages[number].used -= 1
        if number == evacuating {
            return pages[number].used == 0 ? releasePage(number, sizeClass) : ()
        }
        addRoom(1, sizeClass)
        shelve(number, sizeClass)
        // A class with no other free blocks keeps one empty page, which it may need again soon.
        if pages[number].used == 0, shelves[sizeClass].pageCount > 1 {
            retire(number, sizeClass)
            releasePage(number, sizeClass)
        }
    }

    @inline(__always)
    private mutating func addRoom(_ blocks: Int, _ sizeClass: Int) {
        shelves[sizeClass].freeBlocks += blocks
        let bit: UInt64 = 1 << UInt64(sizeClass)
        let isRoomy = shelves[sizeClass].freeBlocks >= shelves[sizeClass].blocksPerPage
        roomyClasses = isRoomy ? roomyClasses | bit : roomyClasses & ~bit
    }

    /// Puts a page into the list for its fullness.
    private mutating func shelve(_ number: UInt32, _ sizeClass: Int) {
        let level = shelves[sizeClass].level(used: Int(pages[number].used))
        guard level != pages[number].level else { return }
        shelves[sizeClass].unlink(number, pages)
        shelves[sizeClass].link(number, level, pages)
    }

    /// Removes a page from its class's lists of pages with room, and stops counting its free blocks.
    private mutating func retire(_ number: UInt32, _ sizeClass: Int) {
        shelves[sizeClass].unlink(number, pages)
        addRoom(Int(pages[number].used) - shelves[sizeClass].blocksPerPage, sizeClass)
    }

    private mutating func takePage(_ sizeClass: Int) -> Bool {
        while lowestRoom < taken.count, taken[lowestRoom] == .max {
            lowestRoom += 1
        }
        guard lowestRoom < taken.count else { return false }
        let bit = (~taken[lowestRoom]).trailingZeroBitCount
        let number = lowestRoom * 64 + bit
        guard number < pageLimit else { return false }
        taken[lowestRoom] |= 1 << UInt64(bit)
        pageCount += 1
        pages[UInt32(number)] = CachePage(sizeClass: UInt8(sizeClass))
        addRoom(shelves[sizeClass].blocksPerPage, sizeClass)
        shelves[sizeClass].link(UInt32(number), 0, pages)
        return true
    }

    private mutating func releasePage(_ number: UInt32, _ sizeClass: Int) {
        let word = Int(number / 64)
        taken[word] &= ~(1 << UInt64(number % 64))
        lowestRoom = min(lowestRoom, word)
        pageCount -= 1
        if number == evacuating {
            evacuating = Self.noPage
        }
        unsafe PageMapping.release(base + Int(number) * Self.pageBytes, Self.pageBytes)
    }
}

extension CacheArena {
    /// The size class with the most free bytes among those that can spare a page. `slack` is the free space that a
    /// class may keep, in 64ths of the space in its non-full pages.
    func roomiestClass(slack: Int) -> Int? {
        var best: Int?
        var bestBytes = 0
        var rest = roomyClasses
        while rest != 0 {
            let index = rest.trailingZeroBitCount
            rest &= rest - 1
            let shelf = shelves[index]
            let spare = shelf.freeBlocks - shelf.pageCount * shelf.blocksPerPage * slack / 64
            if spare >= shelf.blocksPerPage, spare * classes.bytes(index) > bestBytes {
                best = index
                bestBytes = spare * classes.bytes(index)
            }
        }
        return best
    }

    /// Stops allocating from a size class's emptiest page. The page is released once all its records have been moved or
    /// freed. Returns false if the page was already empty and has been released.
    mutating func beginEvacuation(of sizeClass: Int) -> Bool {
        precondition(evacuating == Self.noPage)
        let number = shelves[sizeClass].emptiest
        retire(number, sizeClass)
        guard pages[number].used > 0 else {
            releasePage(number, sizeClass)
            return false
        }
        evacuating = number
        evacuationPosition = 0
        return true
    }

    /// Gives the page being evacuated back to its class, with the records that are still in it.
    mutating func abandonEvacuation() {
        let number = evacuating
        let sizeClass = Int(pages[number].sizeClass)
        evacuating = Self.noPage
        addRoom(shelves[sizeClass].blocksPerPage - Int(pages[number].used), sizeClass)
        shelve(number, sizeClass)
    }

    var evacuatingClass: Int { Int(pages[evacuating].sizeClass) }

    /// The next live block of the page being evacuated.
    mutating func takeNextLive() -> UInt32? {
        let page = pages[evacuating]
        let units = classes.bytes(Int(page.sizeClass)) / Self.unitBytes
        while evacuationPosition < Int(page.fresh) {
            let ref = evacuating * UInt32(Self.pageUnits) + UInt32(evacuationPosition * units)
            evacuationPosition += 1
            if record(ref).flags.isLive { return ref }
        }
        return nil
    }
}
