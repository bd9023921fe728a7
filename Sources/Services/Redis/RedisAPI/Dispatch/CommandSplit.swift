import Cluster
import Reactor
import RedisCommands

/// A command over keys of several partitions, in parts of one partition each: one that does with every key the same, so
/// that the replies can be joined. Of the parts each is atomic by itself.
struct CommandSplit {
    /// How replies become one.
    enum Joining: Sendable {
        /// An array, in the order of the keys.
        case list
        /// A number.
        case sum
        /// OK if all are.
        case allDone
    }

    struct Share {
        let partition: PartitionID
        /// The name, and what belongs to the keys.
        var words: ArgumentList
        /// Which keys of all these are.
        var keys: [Int]
    }

    let joining: Joining
    private let isChange: Bool
    /// In the order of their first keys.
    private(set) var shares: [Share] = []
    private(set) var keyCount = 0

    /// Nil: the command does not work on each key alone. Throws what the whole command would have been refused for, of
    /// which no part is to be done.
    init?(
        _ command: Command, _ list: ArgumentList, partitionOf: (Span<UInt8>) -> PartitionID
    ) throws(CommandError) {
        guard let joining = command.spread.joining else { return nil }
        self.joining = joining
        isChange = !command.flags.contains(.readonly)
        let arguments = list.arguments
        guard (arguments.count - command.keys.first) % command.keys.step == 0 else { throw .arity(command.name) }
        var places: [PartitionID: Int] = [:]
        for (number, index) in command.keys.places(in: arguments.count).enumerated() {
            let partition = partitionOf(arguments[index])
            let place = places[partition] ?? shares.count
            if place == shares.count {
                places[partition] = place
                var words = ArgumentList()
                words.append(arguments[0])
                shares.append(Share(partition: partition, words: words, keys: []))
            }
            for word in index..<min(index + command.keys.step, arguments.count) {
                shares[place].words.append(word: word, of: arguments)
            }
            shares[place].keys.append(number)
            keyCount = number + 1
        }
    }

    /// An error of one part says that nothing was done, of that part. For a change it is the answer to all only if no
    /// other part was done.
    private func error(among replies: [Reply]) -> CommandError? {
        let errors = replies.compactMap { if case .error(let error) = $0 { error } else { nil } }
        guard let first = errors.first, isChange else { return errors.first }
        if errors.count < replies.count { return .doneInPart(first) }
        return .ofAll(errors)
    }

    /// `replies`: of each share.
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
