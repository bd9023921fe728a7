import Cluster
import Replication

// MARK: - Node-wide state

extension CacheNode {
    /// Before anything else, whatever has come: the loop may have stood still.
    func checkForStall(at moment: Moment) {
        var watch = StallWatch(at: self.moment)
        self.moment = moment
        let directives = core.checkForStall(at: moment)
        guard !directives.isEmpty, !mutation.forgetsStalls else { return }
        staleWindow.stalled(for: watch.idle(at: moment), at: now, isAlone: isAlone)
        perform(directives)
    }

    func adopt(_ snapshot: ClusterSnapshot) { perform(core.adopt(snapshot)) }

    /// Before the rules for terms apply, a simulated node saves nothing, and so need not keep its copies.
    func beginStopping() { perform(followsTermRules ? core.beginStopping() : core.setLeaving(true)) }

    func received(_ type: FrameType, _ payload: [UInt8], from peer: PeerIdentity) {
        let (sender, moment) = (CopyID(node: peer.id, boot: peer.boot), moment)
        switch type {
        case .replication:
            for range in ReplicationCodec.messages(in: payload.span) {
                if let lease = ReplicationCodec.readLease(in: payload.span.extracting(range)) {
                    received(lease, from: sender)
                    continue
                }
                guard let sent = try? ReplicationCodec.decode(payload.span.extracting(range)), !replicas.isEmpty,
                    let message = mutation.incoming(sent, own: own), let index = localPartition(of: message.partition)
                else { continue }
                if case .pull(_, let key, let start) = message.body {
                    (pulledAt[index], lastPull) = (now, (key, start))
                }
                let received = mutation.withoutLackingBases(message, stores[index])
                guard !takeSteadily(received, from: sender, at: index) else { continue }
                step(index) { $0.handleMessage(received, from: sender, &$1, at: moment) }
            }
        case .records:
            guard let message = try? RecordMessage(decoding: payload.span) else { return }
            perform(core.handleRecordMessage(mutation.incoming(message, own: own), from: peer.id))
        case .state:
            guard let message = try? StateMessage(decoding: payload.span) else { return }
            perform(core.handleStateMessage(message, from: sender))
            // Nothing here has tags.
            perform(core.handleTagsRead(of: peer.id))
        case .exchange: receivedExchange(payload, from: peer.id)
        case .hello, .goodbye, .ping, .pong, .membership, .request, .response, .cancel, .tags, .publish, .jobs:
            preconditionFailure("\(type) is not of the cache")
        }
    }

    func perform(_ directives: [ReplicationCore.Directive]) {
        for directive in directives {
            switch directive {
            case .view(let view): adopt(view)
            case .show(let partitions): show(partitions)
            case .mistrust:
                isTrusted = false
                for index in replicas.indices { step(index) { replica, _ in replica.handleStall(at: moment) } }
            case .trust: trust()
            case .send(let message): outbox.append(message)
            case .readTags: break
            }
        }
    }

    private func adopt(_ view: ReplicationView) {
        readLeases.viewChanged(view, now: now)
        majorityLease.viewChanged(view, now: now)
        guard !replicas.isEmpty else { return begin(view) }
        let moment = moment
        for index in replicas.indices {
            let view = view.view(of: partitions[index])
            step(index) { $0.viewChanged(view, &$1, at: moment) }
        }
    }

    /// Lets replicas see records of the table.
    private func show(_ partitions: [PartitionID]) {
        let moment = moment
        for partition in partitions {
            guard let record = core.table[partition], let index = localPartition(of: partition), !replicas.isEmpty
            else {
                continue
            }
            step(index) { $0.handleGossip(record, &$1, at: moment) }
        }
    }

    func trust() {
        isTrusted = true
        staleWindow.trusted(at: now)
        let moment = moment
        for index in replicas.indices { step(index) { $0.restoreTrust(&$1, at: moment) } }
    }
}
