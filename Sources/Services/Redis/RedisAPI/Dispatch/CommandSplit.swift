import Cluster
import Reactor
import RedisCommands

/// Splits a multi-key command into one part per partition. The command must treat each key independently, so that the
/// replies can be joined. Each part is atomic, but the whole is not.
struct CommandSplit {
    /// How the parts' replies are combined.
    enum Joining: Sendable {
        /// An array, in the order of the keys.
        case list
        /// The sum of the replies.
        case sum
        /// OK if every part replied OK.
        case allDone
    }

    struct Share {
        let partition: PartitionID
        /// The command's name, followed by this partition's keys and their arguments.
        var words: ArgumentList
        /// The indexes of these keys among all of the command's keys.
        var keys: [Int]
    }

    let joining: Joining
    private let isChange: Bool
    /// In the order of their first keys.
    private(set) var shares: [Share] = []
    private(set) var keyCount = 0

    /// Returns nil if the command cannot be split by key. Throws if it is malformed, so that no part runs.
    init?(
        _ command: Command, _ list: ArgumentList, partitionOf: (Span<UInt8>) -> PartitionID
    ) throws(CommandError) {
        guard let joining = command.spread.joining else { return nil }
        self.joining = joining
        isChange = !command.flags.contains(.readonly)
        let arguments = list.arguments
        guard (arguments.count - command.keys.first) % command.keys.step == 0 else { throw .arity(command.name) }
        if command.flags.contains(.createsDocument) { try JSONCommands.checkTriples(arguments) }
        var indexes: [PartitionID: Int] = [:]
        for (number, index) in command.keys.indexes(in: arguments.count).enumerated() {
            let partition = partitionOf(arguments[index])
            let shareIndex = indexes[partition] ?? shares.count
            if shareIndex == shares.count {
                indexes[partition] = shareIndex
                var words = ArgumentList()
                words.append(arguments[0])
                shares.append(Share(partition: partition, words: words, keys: []))
            }
            for word in index..<min(index + command.keys.step, arguments.count) {
                shares[shareIndex].words.append(word: word, of: arguments)
            }
            shares[shareIndex].keys.append(number)
            keyCount = number + 1
        }
        guard command.keys == .allButLast else { return }
        for shareIndex in shares.indices { shares[shareIndex].words.append(word: arguments.count - 1, of: arguments) }
    }

    /// Picks the error for the whole command. A part's error may claim that nothing was done, so a write returns it
    /// unchanged only if no other part succeeded.
    private func error(among replies: [Reply]) -> CommandError? {
        let errors = replies.compactMap { if case .error(let error) = $0 { error } else { nil } }
        guard let error = CommandError.ofAll(errors), isChange else { return errors.first }
        return errors.count < replies.count ? .doneInPart(error) : error
    }

    /// `replies` has one element per share.
    func join(_ replies: [Reply]) -> Reply {
        if let error = error(among: replies) { return .error(error) }
        switch joining {
        case .allDone: return .ok
        case .sum:
            return .integer(
                replies.reduce(Int64(0)) { sum, reply in
                    if case .integer(let number) = reply { sum + number } else { sum }
                })
        case .list:
            var items = [Reply](repeating: .null, count: keyCount)
            for (share, reply) in zip(shares, replies) {
                guard case .array(let found) = reply, found.count == share.keys.count else {
                    return .error(.peerUnreadable)
                }
                for (key, item) in zip(share.keys, found) { items[key] = item }
            }
            return .array(items)
        }
    }
}
