import Reactor
import Synchronization

/// The nodes that a command may ask. It stays with one for as long as that answers, as some commands need to.
final class NodeAddresses: Sendable {
    /// Scheme, host and port, without a slash at the end. At least one.
    let all: [String]
    /// The index of the node that answers; -1: none is known to.
    private let chosen = Atomic(-1)

    /// `list`: addresses with commas between, as applications have them in `TRIBE_URL`.
    init(_ list: String) {
        // A URL that was copied from the dashboard has a fragment.
        let urls = list.split { $0 == "," || $0.isWhitespace }.map { $0.prefix { $0 != "#" } }
            .map { String($0.hasSuffix("/") ? $0.dropLast() : $0) }
            .map { $0.contains("://") ? $0 : "http://" + $0 }
        all = urls.isEmpty ? [list] : urls
    }

    /// The first node that is ready, else the first that answers at all. A harmless request finds that out, since a
    /// change that got no answer may have been made all the same. `isReady` throws if there is no answer.
    func choose(isReady: (String) throws(CommandFailure) -> Bool) throws(CommandFailure) -> String {
        let known = all.count == 1 ? 0 : chosen.load(ordering: .relaxed)
        guard known < 0 else { return all[known] }
        var chosenIndex: Int?
        var failures: [String] = []
        for (index, url) in all.enumerated() {
            do {
                let isReady = try isReady(url)
                if isReady || chosenIndex == nil { chosenIndex = index }
                if isReady { break }
            } catch {
                guard error.kind == .unreachable else { throw error }
                failures.append(error.message)
            }
        }
        guard let chosenIndex else {
            throw CommandFailure(kind: .unreachable, message: failures.joined(separator: "; "))
        }
        chosen.store(chosenIndex, ordering: .relaxed)
        return all[chosenIndex]
    }

    /// The next request chooses again.
    func forgetChoice() { chosen.store(-1, ordering: .relaxed) }
}
