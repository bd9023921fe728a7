import Glibc

/// A budget that memory is charged to before it is allocated. Shared by all loops.
package protocol MemoryBudget: AnyObject, Sendable {
    /// Charges `bytes`. Returns false, and charges nothing, if the budget has no room.
    func reserve(_ bytes: Int) -> Bool
    func release(_ bytes: Int)
    /// A larger reservation can never succeed.
    var bytesMax: Int { get }

    /// Charges `bytes` for data that a client is still sending. `held` is the amount already reserved for that data,
    /// and `expected` is its announced total. Returns false, and charges nothing, if the budget has no room.
    func reserveArriving(_ bytes: Int, held: Int, expected: Int) -> Bool
    /// Marks this many arriving bytes as arrived. They stay charged.
    func noteArrived(_ bytes: Int)
}

/// By default, arriving data is charged like any other.
extension MemoryBudget {
    package func reserveArriving(_ bytes: Int, held: Int, expected: Int) -> Bool { reserve(bytes) }
    package func noteArrived(_ bytes: Int) {}
}

/// A block of bytes with one writer at first and many readers later: a request body while it arrives, then a stored
/// value that replies send without copying.
///
/// It is a class because the kernel may still be reading it after the table has released it. Its memory stays charged
/// as long as it lives. It is not an array because its address must be stable during a write.
@safe
package final class Blob: @unchecked Sendable {
    // Only its single owner mutates it, on the owner's loop. Once shared, it is immutable.

    private var room: Int
    package private(set) var count = 0
    /// True if the blob has never been shared, so its owner may mutate it. Once handed out it stays immutable, even
    /// after readers on other threads have released it, because a reference count does not order their reads.
    package private(set) var isPrivate = false
    /// The blob is charged as data that a client is still sending.
    private var isArriving = false
    private var base: UnsafeMutablePointer<UInt8>
    private let budget: (any MemoryBudget)?

    /// The memory that a blob takes in addition to its bytes: the object and the allocator's overhead.
    package static let overhead = 80

    /// Allocates `capacity` bytes and charges them to `budget`. Returns nil if the budget has no room.
    package static func reserving(capacity: Int, from budget: any MemoryBudget) -> Blob? {
        guard budget.reserve(capacity + overhead) else { return nil }
        return Blob(capacity: capacity, charged: budget)
    }

    /// Allocates `capacity` bytes. The caller has already charged them and the overhead to `budget`, and the blob
    /// releases that charge when it is freed.
    package init(capacity: Int, charged budget: (any MemoryBudget)? = nil) {
        room = capacity
        self.budget = budget
        guard let block = unsafe malloc(max(capacity, 1)) else {
            preconditionFailure("no memory for \(capacity) bytes")
        }
        unsafe base = block.assumingMemoryBound(to: UInt8.self)
    }

    package convenience init(copying bytes: Span<UInt8>) {
        self.init(capacity: bytes.count)
        append(bytes)
    }

    deinit {
        unsafe free(base)
        noteArrived()
        budget?.release(room + Self.overhead)
    }

    package var capacity: Int { room }

    /// Marks the blob as private. Call it right after creating the blob.
    package func keepPrivate() { isPrivate = true }

    /// Call this on the owner's loop before sharing the blob.
    package func handOut() {
        if isPrivate { isPrivate = false }
    }

    package func append(_ bytes: Span<UInt8>) {
        precondition(bytes.count <= capacity - count, "\(bytes.count) bytes past the \(capacity) of a blob")
        unsafe bytes.withUnsafeBufferPointer { source in
            guard let start = source.baseAddress else { return }
            unsafe (base + count).update(from: start, count: source.count)
        }
        count += bytes.count
    }

    /// Writes `bytes` at `offset`, filling any gap after the current end with zeros. The blob must be private or not
    /// yet shared.
    package func overwrite(from offset: Int, with bytes: Span<UInt8>) {
        precondition(offset >= 0 && offset + bytes.count <= capacity, "past the \(capacity) bytes of a blob")
        if offset > count { unsafe (base + count).initialize(repeating: 0, count: offset - count) }
        unsafe bytes.withUnsafeBufferPointer { source in
            guard let start = source.baseAddress else { return }
            unsafe (base + offset).update(from: start, count: source.count)
        }
        count = max(count, offset + bytes.count)
    }

    package var span: Span<UInt8> {
        @_lifetime(borrow self)
        get { unsafe _overrideLifetime(Span(_unsafeStart: UnsafePointer(base), count: count), borrowing: self) }
    }

    /// The bytes, for a caller that keeps the blob alive by other means.
    var unownedSpan: Span<UInt8> {
        @_lifetime(immortal)
        get { unsafe _overrideLifetime(Span(_unsafeStart: UnsafePointer(base), count: count), borrowing: ()) }
    }

    /// The bytes for a system call. Valid while the blob lives.
    var unsafeBytes: UnsafeRawBufferPointer { unsafe UnsafeRawBufferPointer(start: base, count: count) }
}

// MARK: - Arriving

/// An announced length costs nothing. Received data is charged in doubling steps, each before it is allocated, so a
/// block is at most twice the bytes received, or `arrivingStepFirst`.
extension Blob {
    /// The initial block size when more data is expected.
    package static let arrivingStepFirst = 16 << 10

    /// Starts a blob of at most `expected` bytes with its first piece. Returns nil if there is no memory for it.
    package static func arriving(_ bytes: Span<UInt8>, expected: Int, from budget: any MemoryBudget) -> Blob? {
        let capacity = min(expected, max(bytes.count, arrivingStepFirst))
        guard budget.reserveArriving(capacity + overhead, held: 0, expected: expected + overhead) else { return nil }
        let blob = Blob(capacity: capacity, charged: budget)
        blob.isArriving = true
        blob.append(bytes)
        return blob
    }

    /// Appends the next piece. Returns false if there is no memory for it.
    package func appendArriving(_ bytes: Span<UInt8>, expected: Int) -> Bool {
        let needed = count + bytes.count
        precondition(isArriving && needed <= expected, "\(needed) bytes of \(expected) that were to arrive")
        guard needed <= room || grow(to: min(expected, max(needed, 2 * room)), expected: expected) else { return false }
        append(bytes)
        return true
    }

    /// A large block is moved by the kernel, without a copy (mremap).
    private func grow(to capacity: Int, expected: Int) -> Bool {
        guard let budget else { preconditionFailure("a blob without a budget arrives") }
        let more = capacity - room
        let held = room + Self.overhead
        guard budget.reserveArriving(more, held: held, expected: expected + Self.overhead) else { return false }
        guard let block = unsafe realloc(base, capacity) else {
            budget.noteArrived(more)
            budget.release(more)
            return false
        }
        unsafe base = block.assumingMemoryBound(to: UInt8.self)
        room = capacity
        return true
    }

    /// Call this once the blob, or the request that it belongs to, has fully arrived.
    package func noteArrived() {
        guard isArriving else { return }
        isArriving = false
        budget?.noteArrived(room + Self.overhead)
    }
}
