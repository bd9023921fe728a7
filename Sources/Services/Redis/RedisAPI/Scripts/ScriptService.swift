import CacheAPI
import CacheEngine
package import Cluster
package import Host
package import Reactor

/// Applies SCRIPT LOAD, FLUSH and KILL to all nodes, so that EVALSHA works wherever a client connects.
///
/// Every node keeps every loaded text, which saves a lookup on another node before each script. A node that starts or
/// reconnects is sent the texts by all of its peers. This is best effort: if a text is missing, the client gets
/// NOSCRIPT and sends it again, as it has to after a restart of Redis.
package actor ScriptService: NodeService {
    package static let questions: [PeerQuestion] = [.scripts]

    package nonisolated let loop: EventLoop
    /// The link on which each peer was sent the loaded scripts.
    private var links: [NodeID: UInt64] = [:]
    /// Texts whose last part has not arrived, by digest.
    private var arriving: [[UInt8]: [UInt8]] = [:]
    private var flushCount = 0

    private static let arrivingMax = 16

    package init(_ start: ServiceStart) { loop = start.loopSet.loops[0] }

    private var cluster: NodeCluster { LoopParts.of(loop).nodeCluster }

    /// The members that this node has no link to, but others may: a starting node links up gradually,
    /// and links can fail.
    private var unlinked: [NodeID] {
        let snapshot = cluster.view.snapshot
        return snapshot.roster.nodes.map(\.id).filter { $0 != snapshot.own.id && links[$0] == nil }
    }

    func load(_ script: Script, completion: @escaping () -> Void) {
        let countdown = Countdown(from: links.count + 1, action: completion)
        for peer in links.keys { send(script, to: peer) { _ in countdown.arrive() } }
        onEveryLoop({ $0.load(script) }, completion: countdown.arrive)
    }

    func flush(completion: @escaping () -> Void) {
        flush(on: Array(links.keys), unlinked: unlinked, completion: completion)
    }

    private func flush(on peers: [NodeID], unlinked: [NodeID], completion: @escaping () -> Void) {
        let countdown = Countdown(from: 2, action: completion)
        ask(peers, .order(.flush, unlinked: unlinked)) { _ in countdown.arrive() }
        forgetAll(completion: countdown.arrive)
    }

    private func forgetAll(completion: @escaping () -> Void) {
        flushCount += 1
        onEveryLoop({ $0.forgetAll() }, completion: completion)
    }

    func killOnPeers(completion: @escaping (_ wasRunning: Bool) -> Void) {
        ask(Array(links.keys), .order(.kill, unlinked: unlinked), completion: completion)
    }

    package func clusterChanged(_ view: ClusterView) {
        let before = links
        links = view.snapshot.links
        for (peer, link) in links where before[peer] != link { sendAll(ScriptRunner.current.allLoaded[...], to: peer) }
    }

    package func answer(
        _ question: PeerQuestion, _ payload: [UInt8], from peer: PeerIdentity,
        completion: @escaping @Sendable ([UInt8]) -> Void
    ) {
        guard let question = try? ScriptQuestion(payload) else { return completion([]) }
        switch question {
        case .order(let order, let unlinked):
            let peers = unlinked.filter { links[$0] != nil }
            switch order {
            case .flush: flush(on: peers, unlinked: []) { completion([1]) }
            case .kill:
                let wasRunning = cluster.node.redis.scripts.kill()
                ask(peers, .order(.kill, unlinked: [])) { completion([wasRunning || $0 ? 1 : 0]) }
            }
        case .load(let part):
            guard let script = assemble(part) else { return completion([arriving[part.digits] == nil ? 0 : 1]) }
            guard ScriptRunner.current.hasRoom(for: script) else { return completion([0]) }
            onEveryLoop({ $0.load(script) }, completion: { completion([0]) })
        }
    }

    /// Returns the script once all its parts have arrived. Several peers may be sending the same parts.
    private func assemble(_ part: ScriptQuestion.Part) -> Script? {
        let digits = part.digits
        var text = arriving.removeValue(forKey: digits) ?? []
        if let known = try? ScriptRunner.current.cachedScript(digits.span) { return known }
        guard part.offset <= text.count else { return nil }
        if part.offset == text.count { text += part.text }
        if part.isLast { return try? Script(text.span, digest: SHA1Digest(of: text.span)) }
        if arriving.count >= Self.arrivingMax { arriving = [:] }
        arriving[digits] = text
        return nil
    }

    /// Sends the scripts one at a time, until the peer stops answering or they are flushed.
    private func sendAll(_ scripts: ArraySlice<Script>, to peer: NodeID) {
        guard let script = scripts.first else { return }
        let digits = script.digits
        guard ScriptRunner.current.knows(digits.span) else { return }
        send(script, to: peer) { [self] isAnswered in
            if isAnswered { sendAll(scripts.dropFirst(), to: peer) }
        }
    }

    private func send(
        _ script: Script, from offset: Int = 0, to peer: NodeID, completion: @escaping (_ isAnswered: Bool) -> Void
    ) {
        let end = min(offset + ScriptQuestion.Part.bytesMax, script.text.count)
        let part = ScriptQuestion.Part(
            digits: script.digits, offset: offset, isLast: end == script.text.count,
            text: Array(script.text[offset..<end]))
        ask(peer, .load(part)) { [self, flushCount] wantsMore in
            // A flush from a third node may have reached the peer before this part did.
            guard flushCount == self.flushCount else {
                return ask(peer, .order(.flush, unlinked: [])) { _ in completion(false) }
            }
            guard wantsMore == true, !part.isLast else { return completion(wantsMore != nil) }
            send(script, from: end, to: peer, completion: completion)
        }
    }

    private func ask(_ peers: [NodeID], _ question: ScriptQuestion, completion: @escaping (_ anyYes: Bool) -> Void) {
        var anyYes = false
        let countdown = Countdown(from: peers.count) { completion(anyYes) }
        for peer in peers {
            ask(peer, question) { answer in
                if answer == true { anyYes = true }
                countdown.arrive()
            }
        }
    }

    /// `completion` gets nil if the peer does not answer in time, or does not know the question.
    private func ask(_ peer: NodeID, _ question: ScriptQuestion, completion: @escaping (Bool?) -> Void) {
        cluster.ask(peer, .scripts, question.bytes) { answer in completion(answer?.first.map { $0 == 1 }) }
    }

    private func onEveryLoop(_ work: @escaping @Sendable (ScriptRunner) -> Void, completion: @escaping () -> Void) {
        // This loop first, because a peer that is linked meanwhile is sent the scripts that it knows.
        work(ScriptRunner.current)
        let completion = LoopBound(completion, on: loop)
        loop.run { [loopSet = cluster.node.loopSet] in
            _ = await loopSet.gather { if $0.index > 0 { work(ScriptRunner.of($0)) } }
            completion.value()
        }
    }
}
