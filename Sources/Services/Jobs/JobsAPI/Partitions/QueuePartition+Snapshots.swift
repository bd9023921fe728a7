import Cluster
import JobEngine
import Logging
import Raft
import Reactor

// Handles messages from other copies, including snapshots, which replace the file (job rule: snapshots).
extension QueuePartition {
    /// The snapshot that is arriving.
    struct Download {
        let sender: RaftMember
        let transfer: UInt64
        let snapshot: IncomingSnapshot
        var offset: UInt64 = 0
        /// The deadline for the next part. Nil while a disk operation is running.
        var deadline: MonotonicTime?
    }

    /// The timeout for each part.
    private static let partTime = Interval.minutes(1)

    func receive(_ message: CopyMessage, from member: RaftMember) {
        if case .part(let part) = message { return receiveSnapshotPart(part, from: member) }
        // A copy that installs a snapshot is reopened, which can hold its sender back again. Without the ack, the
        // transfer would last until its timeout.
        let isAck = if case .ack = message { true } else { false }
        guard !isHeldBack || isAck else { return }
        if case .raft(let raft) = message, case .appendEntries = raft.body {
            guard raft.logID == origin?.logID, admitLeader(member, in: raft.term) else { return }
            if case .absent = state { return host.send(.noCopy(logID: raft.logID), of: id, to: member) }
        }
        store?.receive(message, from: member)
    }

    /// See `JobStore.handleLinkLost`.
    func handleLinkLost(_ node: NodeID, isReset: Bool) { store?.handleLinkLost(node, isReset: isReset) }

    func expireDownload() {
        if let deadline = download?.deadline, deadline <= loop.monotonicNow { discardDownload() }
    }

    private func receiveSnapshotPart(_ part: SnapshotPart, from sender: RaftMember) {
        let answer = { [self] in host.send(.ack(transfer: part.transfer, $0), of: id, to: sender) }
        if let refusal = refusal(of: part, from: sender) { return answer(refusal) }
        if let download, (download.sender, download.transfer) == (sender, part.transfer) {
            // A part comes again after a link was lost. One that is still being stored will get its ack.
            if part.offset < download.offset {
                return host.send(.repeated(transfer: part.transfer, offset: part.offset), of: id, to: sender)
            }
            if part.offset == download.offset, download.deadline == nil { return }
        }
        guard let file, download == nil || download?.deadline != nil else { return answer(.declined) }
        if part.offset == 0 {
            let snapshot = download?.snapshot ?? IncomingSnapshot(of: file, id)
            download = Download(sender: sender, transfer: part.transfer, snapshot: snapshot)
        }
        guard let download, (download.sender, download.transfer) == (sender, part.transfer),
            download.offset == part.offset
        else { return answer(.declined) }

        self.download?.deadline = nil
        loop.offload { [snapshot = download.snapshot] in
            Result { () throws(JobStoreError) in try snapshot.append(part) }
        } completion: { [self] result in
            if case .failure(let failure) = result {
                if failure.isDamage {
                    log(.warning, "a damaged replica was refused", ["from": "\(sender)", "reason": "\(failure)"])
                } else {
                    reportTrouble(failure)
                    lacksSnapshot = true
                }
                discardDownload()
                return answer(failure.isDamage ? .damaged : .declined)
            }
            guard !part.isLast else { return install(download, part, answer) }
            self.download?.offset += UInt64(part.bytes.count)
            self.download?.deadline = loop.monotonicNow + Self.partTime
            answer(.next)
        }
    }

    /// Returns nil if the snapshot should be accepted.
    private func refusal(of part: SnapshotPart, from sender: RaftMember) -> SnapshotAck? {
        guard part.logID == origin?.logID, !isHeldBack, admitLeader(sender, in: part.term) else { return .declined }
        return switch state {
        case .open, .absent: part.refusal(by: host.own, store?.raft)
        case .closed, .unused, .busy, .closing: .declined
        }
    }

    private func install(_ download: Download, _ part: SnapshotPart, _ answer: @escaping (SnapshotAck) -> Void) {
        // Entries may have arrived while the file was checked.
        if let refusal = refusal(of: part, from: download.sender) {
            discardDownload()
            return answer(refusal)
        }

        let hardState = part.hardState(from: download.sender, store?.raft)
        close { [self] in
            loop.offload { [snapshot = download.snapshot] in
                Result { () throws(JobStoreError) in try snapshot.install(hardState: hardState) }
            } completion: { [self] result in
                discardDownload()
                if case .failure(let failure) = result {
                    fail(failure)
                    return answer(.declined)
                }
                log(.debug, "job partition was copied to this node", ["from": "\(download.sender)"])
                open(.resume) { answer(.installed) }
            }
        }
    }

    private func discardDownload() {
        guard let snapshot = download?.snapshot else { return }
        download?.deadline = nil
        loop.offload(snapshot.discard) { [self] in download = nil }
    }
}
