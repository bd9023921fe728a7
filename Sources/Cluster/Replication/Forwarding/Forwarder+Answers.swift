import Cluster
import DequeModule
import Reactor

// The way back: the result of a try ends its request or leads to another try, and a peer gets its answer.
extension Forwarder {
    /// Whether a peer still awaits the answer to a change of a durable database, which may hold popped items.
    package var owesAnswers: Bool {
        !outbox.isEmpty || !slots.all { !$0.isOwn && $0.mayChange && $0.head.partition.isDurable }.isEmpty
    }

    /// Ignores an answer that is no longer awaited, or that comes from the wrong peer.
    func handleAnswer(_ number: ForwardNumber, _ result: ForwardResult, by peer: NodeID) {
        guard let request = slots[number], request.state == .sent(to: peer) else { return }
        // This answers the first try. The second could still write, so only its answer counts.
        if request.tries > 1, case .done(let outcome) = result, outcome.isUnlogged { return }
        // A peer that answers may have kept the request for a sync or its backlog, which are no outage.
        request.sentAt = max(request.sentAt, now - Limits.parkTime)
        handleResult(request, result)
    }

    /// Handles the result of one try, here or at a peer.
    func handleResult(_ request: Request, _ result: ForwardResult) {
        guard request.isOwn else { return finish(request, .answered(result)) }
        switch result {
        case .reroute:
            if request.state == .executing { request.tries += 1 }
            parkAndRetry(request)
        case .early:
            request.tries -= 1
            parkAndRetry(request)
        case .refused(.logSilent): handleSilence(of: request)
        case .refused(let refusal): finish(request, ending(of: request, refusedFor: refusal))
        case .done(var outcome):
            if let line = request.readLine {
                request.heldOutcome = outcome
                move(request, to: .answered)
                return advance(line)
            }
            if !silences.isEmpty, request.traits.isChange { endSilence(of: request.head.partition) }
            outcome.wasTriedBefore = request.traits.isChange && request.wasTriedBefore
            finish(request, .answered(.done(outcome)))
        }
    }

    /// A refusal speaks only of the latest try. An earlier one may have made the change.
    private func ending(of request: Request, refusedFor refusal: ForwardRefusal) -> Ending {
        let mayStand = request.wasTriedBefore && request.mayChange
        return switch refusal {
        case .late, .logSilent: .unanswered(mayStand: mayStand)
        case .full: request.wasTriedBefore ? .unanswered(mayStand: mayStand) : .answered(.refused(refusal))
        case .noMajority, .unreadable: mayStand ? .unanswered(mayStand: true) : .answered(.refused(refusal))
        case .copiesMissing: mayStand ? .unanswered(mayStand: true) : .copiesMissing(peers.absent)
        case .notEnoughCopies, .tooFewNodes, .forgotten, .tooLong: .answered(.refused(refusal))
        }
    }

    func finish(_ request: Request, _ ending: Ending) {
        if let origin = request.origin, let result = resultForPeer(of: request, ending) {
            answer(origin.number, result, to: origin.peer)
        }
        move(request, to: .finished)
        if request.followsLine { leaveLine(request, ending) }
        slots.remove(request.number)
        bytes -= request.traits.byteCount
        if request.isOwn, request.traits.isChange, ending.isUnconfirmed { lastUnconfirmedAt = now }
        endings.append((request.work, ending))
        if let line = request.readLine.take() { advance(line) }
    }

    /// Nil if the peer has stopped waiting.
    private func resultForPeer(of request: Request, _ ending: Ending) -> ForwardResult? {
        let result: ForwardResult
        switch ending {
        case .answered(let given): result = given
        case .unanswered(let mayStand) where request.head.patience > .zero:
            result = mayStand ? .reroute : .refused(.late)
        case .unanswered, .full, .stale, .outside, .copiesMissing: return nil
        }

        // These answers promise that nothing was done, which is untrue if the request ran before an unload.
        if request.wasUnloaded, [.early, .refused(.late), .refused(.full), .refused(.logSilent)].contains(result) {
            return .reroute
        }
        // Its client must not be told that a request which has only waited here may have taken effect.
        return !request.hasBegun && request.head.partition.isDurable && result == .reroute ? .early : result
    }

    func answer(_ number: ForwardNumber, _ result: ForwardResult, to peer: NodeID) {
        let isUnknownThere = if case .refused(.logSilent) = result { peers[peer]?.speaksLatest != true } else { false }
        post(to: peer) { ForwardCodec.write(number, isUnknownThere ? .early : result, to: &$0) }
    }
}
