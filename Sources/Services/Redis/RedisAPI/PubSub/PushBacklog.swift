import Reactor
import Synchronization

/// The memory taken by messages and MONITOR lines that clients have not read yet: per-client copies, counted by loop,
/// and shared payloads. Slow clients are dropped when it exceeds `bytesMax`. The replies to long pipelines share it.
///
/// It also acts as the budget for the payloads, which count against the cache's budget too, like every blob.
final class PushBacklog: MemoryBudget, Sendable {
    private let most: Atomic<Int>
    private let account: any MemoryBudget
    private let copied: [SharedBytes]
    private let payloads = SharedBytes()
    private let replies = SharedBytes()
    /// For each loop, whether a request to drop clients is pending.
    private let asked: [SharedFlag]

    /// Above this multiple of `bytesMax` no further payload is taken: dropping cannot keep up.
    private static let payloadsHardFactor = 2

    init(bytesMax: Int, loops: Int, account: any MemoryBudget) {
        most = Atomic(bytesMax)
        self.account = account
        copied = (0..<loops).map { _ in SharedBytes() }
        asked = (0..<loops).map { _ in SharedFlag() }
    }

    /// May change at any time.
    var bytesMax: Int {
        get { most.load(ordering: .relaxed) }
        set { most.store(newValue, ordering: .relaxed) }
    }

    var used: Int { copied.reduce(payloads.value + replies.value) { $0 + $1.value } }

    /// The bytes that slow clients must give up, so that a quarter of the room beside the replies is free.
    var excess: Int { used - replies.value - (bytesMax - replies.value) / 4 * 3 }

    /// Charges bytes that were copied for the clients of a loop.
    func charge(_ bytes: Int, loop: Int) { copied[loop].add(bytes) }
    func copied(on loop: Int) -> Int { copied[loop].value }

    /// Charges room for unread replies. They leave a quarter of the limit to subscribers.
    func reserve(forReplies bytes: Int) -> Bool {
        replies.add(bytes)
        if used <= bytesMax / 4 * 3 { return true }
        release(forReplies: bytes)
        return false
    }

    func release(forReplies bytes: Int) { replies.add(-bytes) }

    /// The loop with the most copied bytes, which is taken to have the slowest clients.
    var fullestLoop: Int {
        copied.indices.max { copied[$0].value < copied[$1].value } ?? 0
    }

    /// Records a request for `loop` to drop clients. Returns false if one is already pending.
    func ask(_ loop: Int) -> Bool { asked[loop].raise() }
    func answered(_ loop: Int) { asked[loop].lower() }

    func reserve(_ bytes: Int) -> Bool {
        guard payloads.value <= bytesMax * Self.payloadsHardFactor, account.reserve(bytes) else { return false }
        payloads.add(bytes)
        return true
    }

    func release(_ bytes: Int) {
        payloads.add(-bytes)
        account.release(bytes)
    }
}

/// A sum that several loops add to.
final class SharedBytes: Sendable {
    private let bytes = Atomic<Int>(0)

    var value: Int { bytes.load(ordering: .relaxed) }
    func add(_ more: Int) { bytes.wrappingAdd(more, ordering: .relaxed) }
}

/// A flag that any loop may raise, and that its owner lowers.
final class SharedFlag: Sendable {
    private let flag = Atomic<Bool>(false)

    /// Returns false if the flag was already raised.
    func raise() -> Bool { !flag.exchange(true, ordering: .relaxed) }
    func lower() { flag.store(false, ordering: .relaxed) }
}
