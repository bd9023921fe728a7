import CacheAPI
import Cluster
import RedisCommands
import Replication

/// The errors for requests that the cluster could not complete, in the terms that Redis Cluster clients know. Clients
/// retry on `CLUSTERDOWN` and `TRYAGAIN`, so those are used only for requests that were not executed.
extension CommandError {
    static let crossSlot = CommandError(
        "CROSSSLOT Keys in request don't hash to the same slot: give them the same {hash tag}, or \(databaseAdvice)")
    static let noPrimary = CommandError("CLUSTERDOWN No node could answer for this key in time. Nothing was done")
    static let stoodStill = CommandError("CLUSTERDOWN This node was stalled. Nothing was done")
    static let outside = CommandError(
        "CLUSTERDOWN The other nodes have refused this node: try another. Nothing was done")
    static let cacheInMinority = CommandError(
        "CLUSTERDOWN The cache is served only while most nodes are reachable: start the others, or remove them from "
            + "cluster.json. Nothing was done")
    static let tooBusy = CommandError("TRYAGAIN Too many requests for this key are under way. Nothing was done")
    static let outcomeUnknown = CommandError(
        "ERR the request timed out, but may have taken effect")
    static let outcomeForgotten = CommandError(
        "ERR the request was retried and its result is no longer known. It may have taken effect")
    static let notEnoughCopies = CommandError(
        "NOREPLICAS Too few nodes confirmed the write, but it may have taken effect")
    static let tooLongForPeers = CommandError(
        "ERR the request is too large to forward to the node that owns this key")
    static let replyExceedsMessage = replyExceeds(ForwardCodec.bodyMax)
    static let notUnderstood = CommandError(
        "ERR the node that has this key runs another version and did not understand the request. Nothing was done")
    static let peerUnreadable = CommandError(
        "ERR the node that has this key runs another version, and its reply could not be read")

    static func copiesMissing(_ absent: [NodeID]) -> CommandError {
        CommandError("CLUSTERDOWN \(Forwarder.Ending.describeMissing(absent)). Nothing was done")
    }

    /// The error for a command on several partitions that succeeded on only some.
    static func doneInPart(_ error: CommandError) -> CommandError {
        CommandError("ERR the command succeeded for only some keys. For the others: \(error.text)")
    }

    /// Picks one error to represent several failed parts, preferring one whose part may have taken effect. Returns nil
    /// if there are none.
    static func ofAll(_ errors: [CommandError]) -> CommandError? {
        errors.first(where: \.leavesOutcomeOpen) ?? errors.first
    }

    /// The command failed but may have changed something.
    var leavesOutcomeOpen: Bool {
        [.outcomeUnknown, .outcomeForgotten, .notEnoughCopies, .transferHalfDone].contains(self)
    }

    /// The cluster has failed the command, through no fault of its client.
    var isClusterError: Bool { kind == .unavailable || leavesOutcomeOpen }

    /// The same node may succeed soon, for instance after a takeover.
    var isTransient: Bool { self != .outside && kind == .unavailable }

    var saysNothingWasDone: Bool { text.hasSuffix("Nothing was done") }
}

extension Reply {
    /// - Parameter packsItems: see `ReplyCodec.decode`.
    init(_ ending: Forwarder.Ending, packsItems: Bool = false) {
        switch ending {
        case .answered(.done(let outcome)):
            do throws(WireError) { self = try ReplyCodec.decode(outcome.bytes, packsItems: packsItems) } catch {
                self = .error(.peerUnreadable)
            }
            if outcome.wasTriedBefore, case .error(let error) = self, error.saysNothingWasDone {
                self = .error(.outcomeUnknown)
            }
        case .answered(.refused(let refusal)): self = .error(CommandError(refusal))
        case .answered(.reroute), .answered(.early), .unanswered(mayStand: false): self = .error(.noPrimary)
        case .unanswered(mayStand: true): self = .error(.outcomeUnknown)
        case .full: self = .error(.tooBusy)
        case .stale: self = .error(.stoodStill)
        case .outside: self = .error(.outside)
        case .copiesMissing(let absent): self = .error(.copiesMissing(absent))
        }
    }
}

extension CommandError {
    init(_ refusal: ForwardRefusal) {
        switch refusal {
        case .notEnoughCopies, .tooFewNodes: self = .notEnoughCopies
        case .forgotten: self = .outcomeForgotten
        case .late, .logSilent: self = .noPrimary
        case .noMajority: self = .cacheInMinority
        case .full: self = .tooBusy
        case .unreadable: self = .notUnderstood
        case .copiesMissing: self = .copiesMissing([])
        case .tooLong: self = .tooLongForPeers
        }
    }
}

extension CommandError {
    /// For a walk that only reads.
    init(_ failure: WalkError) {
        switch failure.ending {
        case .unanswered, .answered(.reroute), .answered(.early), .answered(.refused(.late)), .full, .stale:
            self.init("CLUSTERDOWN No node could answer for some of the keys in time")
        case .answered, .outside, .copiesMissing:
            guard case .error(let error) = Reply(failure.ending) else {
                self = .peerUnreadable
                return
            }
            self = error
        }
    }
}
