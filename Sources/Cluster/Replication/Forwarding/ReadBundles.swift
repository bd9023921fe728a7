package import Cluster
import Reactor

/// Short reads of one loop on their way to other nodes. Those of one turn for one node go in one message, so that each
/// costs little more than its bytes: of each is kept who asked, of all of them the message.
///
/// Whatever is not plain gives reads back, to go the way of all other requests (`Forwarder`). Each has its number among
/// those, by which it keeps its place before writes that were begun after it.
package struct ReadBundles {
    package struct Read {
        /// Its place among the requests of this loop.
        package let number: ForwardNumber
        package let partition: PartitionID
        /// The hash of its key.
        package let key: UInt64
        /// Who is told, and what the answer is to him.
        package let asker: AnyObject
        package let tag: Int

        package init(number: ForwardNumber, partition: PartitionID, key: UInt64, asker: AnyObject, tag: Int) {
            self.number = number
            self.partition = partition
            self.key = key
            self.asker = asker
            self.tag = tag
        }
    }

    /// A read that is to go the other way, what it asks, and until when it is waited for, monotonic milliseconds; nil:
    /// it had not left yet.
    package typealias Returned = (read: Read, question: [UInt8], deadline: UInt64?)

    private struct Bundle {
        let peer: NodeID
        var items = WireWriter(capacity: 512)
        /// By their places in the message; nil: it was answered, or has gone the other way.
        var reads: [Read?] = []
        var unansweredCount = 0
        /// Monotonic milliseconds; nil: it has not left yet.
        var deadline: UInt64?
    }

    /// Reads that are not answered. More go the other way.
    package static var countMax: Int { 1 << 12 }

    /// A message takes no further read that has so many bytes: long ones would be overtaken by writes behind them.
    private static var bytesMax: Int { ExchangeCodec.shortMax / 4 }

    /// What the turn has brought so far.
    private var filling: [NodeID: Bundle] = [:]
    /// The same, which has left no room for more.
    private var filled: [Bundle] = []
    private var sent: [ForwardNumber: Bundle] = [:]
    package private(set) var count = 0

    package init() {}

    package var isEmpty: Bool { count == 0 }
    /// Whether something waits for `take`.
    package var isFilling: Bool { !filling.isEmpty || !filled.isEmpty }

    /// Takes a read that `peer` is to answer. `write`: appends what it asks, less than `ExchangeCodec.shortMax / 2`
    /// bytes. False: there are as many as there may be.
    package mutating func append(_ read: Read, to peer: NodeID, _ write: (inout WireWriter) -> Void) -> Bool {
        guard count < Self.countMax else { return false }
        count += 1
        let size = Self.append(read, to: &filling[peer, default: Bundle(peer: peer)], write)
        if size >= Self.bytesMax, let full = filling.removeValue(forKey: peer) { filled.append(full) }
        return true
    }

    /// Returns the bytes of all.
    private static func append(_ read: Read, to bundle: inout Bundle, _ write: (inout WireWriter) -> Void) -> Int {
        bundle.items.append(read.partition.rawValue)
        bundle.items.append(sized: write)
        bundle.reads.append(read)
        bundle.unansweredCount += 1
        return bundle.items.bytes.count
    }

    /// The messages of the turn. They have to leave before the requests that were begun in it.
    ///
    /// - Parameters:
    ///   - time: milliseconds from now after which nobody waits for an answer.
    ///   - takeNumber: numbers a message.
    package mutating func take(
        time: UInt64, at moment: Moment, _ takeNumber: () -> ForwardNumber
    ) -> [(peer: NodeID, message: ForwardedReads)] {
        let bundles = filled + filling.values.sorted { $0.peer < $1.peer }
        filling.removeAll(keepingCapacity: true)
        filled.removeAll()
        return bundles.filter { $0.unansweredCount > 0 }.map { bundle in
            let number = takeNumber()
            var bundle = bundle
            bundle.deadline = moment.monotonic + time
            sent[number] = bundle
            return (
                bundle.peer, ForwardedReads(number: number, deadline: moment.wall + time, items: bundle.items.bytes)
            )
        }
    }

    /// Hands out answers, and returns what is to go the other way. Answers that nobody waits for are nothing.
    package mutating func answered(
        _ answers: ForwardedReadAnswers, by peer: NodeID, _ body: (borrowing Read, Span<UInt8>) -> Void
    ) -> [Returned] {
        guard var bundle = sent.removeValue(forKey: answers.number) else { return [] }
        var unanswered: Set<Int> = []
        if bundle.peer == peer {
            answers.show { index, answer in
                guard bundle.reads.indices.contains(index), let read = bundle.reads[index] else { return }
                guard let answer else {
                    unanswered.insert(index)
                    return
                }
                bundle.reads[index] = nil
                bundle.unansweredCount -= 1
                count -= 1
                body(read, answer)
            }
        }
        let returned = unanswered.isEmpty ? [] : takeBack(from: &bundle) { index, _ in unanswered.contains(index) }
        if bundle.unansweredCount > 0 { sent[answers.number] = bundle }
        return returned
    }

    // What goes the other way, in the order of its numbers.

    /// What was sent to `peer` may not have come there.
    package mutating func lost(_ peer: NodeID) -> [Returned] { takeBack { bundle, _ in bundle.peer == peer } }

    /// A message did not leave.
    package mutating func unsent(_ number: ForwardNumber) -> [Returned] {
        guard var bundle = sent.removeValue(forKey: number) else { return [] }
        return takeBack(from: &bundle) { _, _ in true }
    }

    /// Reads of `partition` may have another way now. What nobody can answer yet stays where it is.
    package mutating func routeChanged(_ partition: PartitionID, to route: () -> ReplicaRoute) -> [Returned] {
        guard count > 0 else { return [] }
        let readers: [NodeID]
        switch route() {
        case .execute, .read: readers = []
        case .forward(let nodes): readers = nodes
        case .wait, .full: return []
        }
        var returned = takeBack { bundle, read in read.partition == partition && !readers.contains(bundle.peer) }
        // They would be answered after writes that take the new way at once.
        for (place, var bundle) in filled.enumerated() where !readers.contains(bundle.peer) {
            returned += takeBack(from: &bundle) { _, read in read.partition == partition }
            filled[place] = bundle
        }
        for (peer, var bundle) in filling where !readers.contains(peer) {
            returned += takeBack(from: &bundle) { _, read in read.partition == partition }
            filling[peer] = bundle
        }
        return returned.sorted { $0.read.number < $1.read.number }
    }

    /// Those that are no longer waited for.
    package mutating func tick(now: UInt64) -> [Returned] { takeBack { bundle, _ in now >= bundle.deadline ?? .max } }

    private mutating func takeBack(where isReturned: (Bundle, Read) -> Bool) -> [Returned] {
        var returned: [Returned] = []
        for (number, var bundle) in sent {
            let before = bundle
            let some = takeBack(from: &bundle) { _, read in isReturned(before, read) }
            guard !some.isEmpty else { continue }
            returned += some
            sent[number] = bundle.unansweredCount > 0 ? bundle : nil
        }
        return returned.sorted { $0.read.number < $1.read.number }
    }

    private mutating func takeBack(from bundle: inout Bundle, where isReturned: (Int, Read) -> Bool) -> [Returned] {
        let (items, deadline) = (bundle.items.bytes, bundle.deadline)
        var reads = bundle.reads
        var returned: [Returned] = []
        ForwardedReads(number: ForwardNumber(rawValue: 0), deadline: 0, items: items).show { index, _, question in
            guard let read = reads[index], isReturned(index, read) else { return }
            reads[index] = nil
            returned.append((read, [UInt8](span: question), deadline))
        }
        bundle.reads = reads
        bundle.unansweredCount -= returned.count
        count -= returned.count
        return returned
    }
}
