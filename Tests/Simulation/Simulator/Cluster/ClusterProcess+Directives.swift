import Cluster
import Reactor
import TestSupport

// MARK: - Directives

extension ClusterProcess {
    mutating func perform(_ directive: ClusterDirective, at moment: Moment, calls: inout [SystemCall]) {
        switch directive {
        case .link(let directive): perform(directive, at: moment, calls: &calls)
        case .persist(let roster): persist(roster, calls: &calls)
        case .ruling(let ruling): news.append(.ruling(ruling, of: fileRead))
        case .event(let event):
            news.append(.member(event))
            hold.note(event, at: moment.monotonic)
            hasNewSnapshot = true
        case .roster:
            hold.noteRoster()
            hasNewSnapshot = true
        case .links:
            hold.noteLinkChange()
            hasNewSnapshot = true
        case .clocks, .departuresEnded: break
        case .placement(let placement):
            let epoch = mutation.epoch(of: placement, roster: core.roster)
            if self.epoch != epoch { news.append(.placement(epoch: epoch)) }
            self.epoch = epoch
            hasNewSnapshot = true
        case .joined: news.append(.joined)
        case .message(let peer, _, let type, let payload):
            // Publish the snapshot first, so that the receiver knows the link that the message arrived on.
            tellSnapshot(at: moment.monotonic)
            runningCache?.received(type, payload, from: peer)
        case .unsent(_, let payload, let peer): runningCache?.unsent(payload, to: peer)
        case .lost(let peer):
            hold.noteLoss(of: peer)
            runningCache?.lost(peer)
        case .relinked(let peer): runningCache?.relinked(peer)
        case .asked, .answered, .withdrawn: break
        case .condition(let condition, let text):
            news.append(.condition(condition, text: text))
            hasNewSnapshot = true
        case .wake(let time): coreWake = time
        }
    }

    mutating func tellSnapshot(at now: MonotonicTime) {
        guard hasNewSnapshot, now >= hold.until ?? 0 else { return }
        hold = SnapshotHold()
        hasNewSnapshot = false
        runningCache?.adopt(core.snapshot)
    }

    private mutating func persist(_ roster: Roster, calls: inout [SystemCall]) {
        lastWrite += 1
        calls.append(.persist(lastWrite, name: KeptFile.roster, roster.text))
        if mutation.confirmsAtOnce {
            hasSavedRoster = true
            inbox.append(.cluster(.rosterSaved(roster.version)))
        } else {
            rosterVersions[lastWrite] = roster.version
        }
    }

    private mutating func perform(_ directive: LinkDirective, at moment: Moment, calls: inout [SystemCall]) {
        switch directive {
        case .dial(let connection, let node, _):
            let call = SystemCall.dial(connection.socket, machine: ClusterLayout.machine(of: node.id))
            if !mutation.delays(call, at: moment.monotonic) { calls.append(call) }
        case .write(let connection, let frame, let frameClass):
            guard let frame = mutation.outgoing(frame, from: own) else { return }
            transport.write(frame, frameClass, to: connection.socket, calls: &calls, into: &inbox)
        case .close(let connection, let isAfterWriting):
            guard !mutation.keepsReplaced || !isAfterWriting else { return }
            transport.close(connection.socket, isAfterWriting: isAfterWriting, calls: &calls)
        case .up, .replaced, .down, .dialRefused, .deliver, .undelivered, .rejected: break
        }
    }
}

/// The files in a node's data directory.
enum KeptFile {
    static let identity = "identity"
    static let roster = "roster"
    static let snapshot = "snapshot"

    static func writeIdentity(_ identity: PeerIdentity) -> [UInt8] {
        var writer = WireWriter()
        writer.append(identity)
        return writer.bytes
    }

    static func readIdentity(_ bytes: [UInt8]) -> PeerIdentity? {
        var reader = WireReader(bytes.span)
        return try? reader.identity()
    }
}
