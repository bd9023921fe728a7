package import Cluster
import DequeModule

/// One client's pipelined reads of a durable database, in the order of sending (durable rule: order of reads).
///
/// A clean read can be answered before an earlier one that waits for a record. If that one then runs again at a new
/// primary, it sees a later state, and the client would see time go back. So a read ends only after the earlier ones,
/// which its client awaits anyway, and runs again if its try began before theirs.
package final class ReadLine: @unchecked Sendable {
    // A client only passes it on. It is used on the loop of its database alone.

    /// Those at the front are unfinished.
    fileprivate var reads: Deque<Forwarder.Request> = []
    private var tries: UInt64 = 0
    /// The try whose answer the client got last: `answeredTry <= tries`.
    fileprivate var answeredTry: UInt64 = 0
    /// Set while the line waits to be repeated: this many reads at its front are known to have no try under way.
    fileprivate var restingCount: Int?

    /// A new read must not begin then, or its try would be out of date after the repeat and cause another.
    var awaitsRepeat: Bool { restingCount != nil }

    package init() {}

    func append(_ read: Forwarder.Request) {
        read.readLine = self
        reads.append(read)
    }

    func noteTry(of read: Forwarder.Request) {
        tries += 1
        read.tryInLine = tries
    }
}

/// A client's lines, one for each durable database that it has read.
package struct ReadLines {
    private var lines: [(partition: PartitionID, line: ReadLine)] = []

    package init() {}

    /// Nil for a partition of the cache.
    package mutating func line(of partition: PartitionID) -> ReadLine? {
        guard partition.isDurable else { return nil }
        if let known = lines.first(where: { $0.partition == partition }) { return known.line }
        let line = ReadLine()
        lines.append((partition, line))
        return line
    }
}

extension Forwarder {
    /// Whether the client's node is known to put its reads in order again. The previous release does not, and a relay
    /// hides which node that is.
    func hasReadLine(_ request: Request) -> Bool {
        guard let peer = request.origin?.peer else { return true }
        return request.head.hops == 1 && peers[peer]?.speaksLatest == true
    }

    /// Ends the reads at the front of the line that have their answers, or runs them again.
    func advance(_ line: ReadLine) {
        guard !line.awaitsRepeat else { return repeatOnceAtRest(line) }
        while let read = line.reads.first {
            if read.state == .answered, let outcome = read.heldOutcome {
                guard read.tryInLine > line.answeredTry else { return repeatOnceAtRest(line) }
                line.answeredTry = read.tryInLine
                read.readLine = nil
                finish(read, .answered(.done(outcome)))
            }
            guard read.state == .finished else { return }
            line.reads.removeFirst()
        }
    }

    /// The first read has to run again, which outdates all answers behind it, also those still to come. So the whole
    /// line runs again once they are in. Repeating a part of it would never end on a connection that keeps sending.
    private func repeatOnceAtRest(_ line: ReadLine) {
        line.restingCount = line.reads[(line.restingCount ?? 0)...].firstIndex {
            $0.state != .answered && $0.state != .finished
        }
        guard !line.awaitsRepeat else { return }
        for read in line.reads where read.state == .answered {
            read.heldOutcome = nil
            park(read)
            retry(read.head.partition, at: now)
        }
    }
}
