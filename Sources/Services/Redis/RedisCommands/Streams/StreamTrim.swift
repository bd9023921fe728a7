import Reactor
import Structures

/// The trimming options of XADD and XTRIM.
struct StreamTrim {
    private enum Threshold {
        case length(Int)
        case id(StreamID)
    }

    private var threshold: Threshold?
    private var isApproximate = false
    private var limit: Int?

    /// With `~`, entries go in batches of this size, which is also that of Redis' nodes.
    static let batchSize = 100
    /// The most that `~` removes at once without LIMIT.
    private static let limitDefault = 100 * batchSize

    /// Reads the option at `index` and moves behind it. False if it is not about trimming.
    mutating func read(_ arguments: Arguments, at index: inout Int) throws(CommandError) -> Bool {
        guard index + 1 < arguments.count else { return false }
        if arguments.has("limit", at: index) {
            let number = try arguments.integer(index + 1)
            guard number >= 0 else { throw CommandError("ERR The LIMIT argument must be >= 0.") }
            limit = Int(number)
            index += 2
            return true
        }
        let isLength = arguments.has("maxlen", at: index)
        guard isLength || arguments.has("minid", at: index) else { return false }
        guard threshold == nil else {
            throw CommandError("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
        }
        index += 1
        if index + 1 < arguments.count {
            isApproximate = arguments.has("~", at: index)
            if isApproximate || arguments.has("=", at: index) { index += 1 }
        }
        if isLength {
            let length = try arguments.integer(index)
            guard length >= 0 else { throw CommandError("ERR The MAXLEN argument must be >= 0.") }
            threshold = .length(Int(length))
        } else {
            threshold = .id(try arguments.streamID(index))
        }
        index += 1
        return true
    }

    func validate(needsThreshold: Bool) throws(CommandError) {
        guard threshold != nil || (limit ?? 0) == 0 else {
            throw CommandError("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
        }
        guard threshold != nil || !needsThreshold else {
            throw CommandError("ERR syntax error, XTRIM must be called with a trimming strategy")
        }
        guard limit == nil || isApproximate else {
            throw CommandError("ERR syntax error, LIMIT cannot be used without the special ~ option")
        }
    }

    /// Returns the number of entries removed.
    @discardableResult
    func apply(to stream: inout StoredStream) -> Int {
        guard let threshold else { return 0 }
        let entries = stream.entries
        var count: Int
        switch threshold {
        case .length(let length): count = entries.count - length
        case .id(let id): count = min(entries.count, stream.entries(from: id).lowerBound - entries.lowerBound)
        }
        if isApproximate {
            if limit != 0 { count = min(count, limit ?? Self.limitDefault) }
            if count < entries.count { count -= count % Self.batchSize }
        }
        guard count > 0 else { return 0 }
        stream.elements.remove(entries.prefix(count))
        return count
    }
}
