import CacheAPI
import CacheEngine
import Client
import Cluster
import Host
import JobsAPI
import Logging
import MetricsAPI
import Reactor
import RedisAPI
import Replication
import Settings

/// A running node: puts the parts together, and takes them apart when it is told to stop.
final class NodeRuntime: Sendable {
    let context: NodeContext
    private let server: HTTPServer
    private let tls: NodeTLS
    private let logger: Logger
    private let end = ExitSignal()

    /// Held while the node runs.
    private let dataDirectory: DataDirectory?

    /// Milliseconds that the only node of a roster waits for its loops to learn that.
    private static let aloneTime = 5_000

    /// Starts everything; requests are served when this returns. Throws what stops a node from starting.
    /// `files`: what the settings name; nil: nothing is named.
    init(settings: NodeSettings, files: NamedFiles? = nil, logger: Logger) throws {
        HostProcess.ignoreBrokenPipes()
        HostProcess.ignoreHangups()
        HostProcess.returnLargeBlocks()
        let descriptors = DescriptorShares(limit: HostProcess.raiseDescriptorLimit(), loops: settings.loops)
        var settings = settings
        settings.limits = Self.fitConnections(settings.limits, descriptors, logger: logger)
        let addresses = try ListeningAddresses(of: settings)
        Self.warn(of: addresses, logger)
        dataDirectory = try settings.dataDir.map { path in
            try DataDirectory(of: settings, ServiceList.settings, at: path)
        }
        let identity = dataDirectory?.identity ?? .random(id: settings.nodeID)
        let saved = try dataDirectory?.savedMembers(file: Roster(of: settings, own: identity.peer.id))
        let isAlone = try Self.checkPeers(settings, saved: saved?.roster, files)
        // Before anything runs that would have to be taken apart again: a port may be taken.
        let claim = try addresses.claim(addresses.http)
        let respClaim = try addresses.claim(addresses.resp)
        let peerClaim = try addresses.peer.map(addresses.claim)
        for failure in [claim, respClaim, peerClaim].compactMap({ $0?.ipv6Error }) {
            // Many servers have no IPv6 at all.
            logger.log(
                level: failure is PortClaim.Taken ? .warning : .info, "not listening on IPv6",
                metadata: ["reason": "\(failure)"])
        }
        let loopSet = try LoopSet(count: settings.loops)
        let services = try NodeServices(
            ServiceList.types,
            ServiceStart(
                settings: settings, identity: identity, loopSet: loopSet, dataDirectory: dataDirectory,
                respClaim: respClaim, logger: logger))
        let api = try API(routes: ServiceList.routes)
        let context = NodeContext(
            settings: settings, identity: identity, loopSet: loopSet, services: services, api: api,
            descriptors: descriptors, httpAddress: addresses.announced(claim.address),
            respAddress: addresses.announced(respClaim.address), tokens: files?.tokens)
        self.context = context
        self.logger = logger
        self.respAddress = respClaim.address
        let nodeCluster = NodeCluster(context, dataDirectory, logger: logger)
        if isAlone, files?.tokens != nil, nodeCluster.registry.isLost { throw DataDirectory.Failure.registryLost }
        if let change = saved?.copied { try nodeCluster.registry.noteCopied(change, logger) }
        for loop in loopSet.loops {
            loop.wait {
                LoopParts(node: context, loop: loop, nodeCluster: loop.index == 0 ? nodeCluster : nil).adopt(files?.tls)
            }
        }
        loopSet.loops[0].wait {
            services.enterEach { $0.start(context, nodeCluster) }
            ChannelService.of(context).adopt(secrets: files?.secrets)
            JobService.of(context).assumeIsolated { $0.adopt(files?.pushKeys) }
            AlertService.of(context).assumeIsolated { $0.adopt(slackURL: files?.slackURL) }
            TokenService.of(context).assumeIsolated { $0.begin(with: files?.tokens) }
            nodeCluster.registry.start(nodeCluster)
        }
        let join = { [dataDirectory] in
            try dataDirectory?.noteJoining()
            try Self.start(nodeCluster, peerClaim, saved: saved?.roster, saved?.formerPeers ?? [], files?.secrets)
        }
        // Until it knows that it is alone, a node refuses commands over several partitions, as a cluster does.
        if isAlone {
            try join()
            Self.waitUntilAlone(context)
        } else {
            loopSet.loops[0].wait { TokenService.of(context).assumeIsolated { $0.awaitPeers() } }
        }
        server = try Self.listen(context, on: claim, tls: files?.tls)
        tls = NodeTLS(loopSet: loopSet, server: server, context: files?.tls, logger: logger)
        if !isAlone { try join() }
    }

    /// Returns whether the node has no peers. The file's rule for a secret does not see those of the saved roster.
    private static func checkPeers(_ settings: NodeSettings, saved: Roster?, _ files: NamedFiles?) throws -> Bool {
        let isAlone = settings.roster.count <= 1 && (saved?.nodes.count ?? 1) == 1
        guard isAlone || files?.tokens == nil || files?.secrets != nil || settings.insecure else {
            throw DataDirectory.Failure.peersWithoutSecret
        }
        return isAlone
    }

    private static func warn(of addresses: ListeningAddresses, _ logger: Logger) {
        if let ownName = addresses.ownName {
            logger.warning(
                "the node's own name is a loopback address on this machine: listening on all addresses",
                metadata: ["host": "\(ownName.host)", "address": "\(ownName.address)", "fix": "see /etc/hosts"])
        }
        for host in addresses.foreignHosts {
            logger.warning(
                "the node's own name has an address that this machine lacks: not listening there",
                metadata: ["address": "\(host)", "fix": "behind NAT, set listen to 0.0.0.0"])
        }
    }

    /// Opens the ports of the services, and the HTTP port.
    private static func listen(_ node: NodeContext, on claim: PortClaim, tls: TLSContext?) throws -> HTTPServer {
        for loop in node.loopSet.loops {
            try loop.wait { for part in LoopParts.of(loop).services { try part.listen() } }
        }
        return try HTTPServer(
            loopSet: node.loopSet, claim: claim, limits: node.settings.limits, tls: tls, budget: node.cache.account
        ) { LoopParts.of($0).api }
    }

    /// Finds the other nodes. Without a settings file there are none.
    private static func start(
        _ cluster: NodeCluster, _ claim: PortClaim?, saved: Roster?, _ formerPeers: [RosterNode],
        _ secrets: PeerSecrets?
    ) throws {
        guard let claim else { return cluster.loop.wait { cluster.startAlone() } }
        try cluster.loop.wait {
            try cluster.start(saved: saved, formerPeers: formerPeers, claim: claim, secrets: secrets)
        }
    }

    private static func waitUntilAlone(_ node: NodeContext) {
        _ = Polling(for: aloneTime, every: 1).until { _ in
            node.loopSet.loops.allSatisfy { loop in
                loop.wait { LoopParts.of(loop)[LoopCache.self].coordinator.replicas.isAlone }
            }
        }
    }

    /// `limits` with so many connections as there are descriptors for, and a warning if a tenth is missing.
    static func fitConnections(_ limits: HTTPServerLimits, _ descriptors: DescriptorShares, logger: Logger?)
        -> HTTPServerLimits
    {
        var limits = limits
        let asked = limits.connections
        let room = descriptors.connections
        limits.turnedAway = descriptors.turnedAway
        limits.connections = min(asked, room)
        if room < asked - asked / 10 {
            logger?.warning(
                "fewer connections than asked for: raise the hard limit of open files (ulimit -Hn)",
                metadata: ["asked": "\(asked)", "connections": "\(room)"])
        }
        return limits
    }

    var httpAddress: SocketAddress { server.address }
    let respAddress: SocketAddress

    /// From now on SIGTERM and SIGINT drain the node, and a second one ends it at once. Says then that it listens:
    /// whoever waits for that may stop it.
    func announce() {
        let loop = context.loopSet.loops[0]
        loop.wait { [self] in
            for name in [LoopSignal.Name.terminate, .interrupt] {
                _ = LoopSignal(loop: loop, name: name) { self.stop() }
            }
        }
        let settings = context.settings
        logger.info(
            "listening",
            metadata: [
                "http": "\(server.address)", "resp": "\(respAddress)", "node": "\(context.identity.id)",
                "loops": "\(settings.loops)",
                "memory": "\(settings.memory)", "version": "\(TribeVersion.text)",
            ])
    }

    /// From now on the settings can be read anew: by the route, by SIGHUP, and when a file of theirs changes.
    func watchSettings(_ reading: SettingsReading, _ reader: SettingsReader) {
        let loop = context.loopSet.loops[0]
        loop.wait { [self] in
            let keeper = SettingsKeeper(
                reading, reader, node: context, server: server, tls: tls, logger: logger)
            SystemService.of(context).assumeIsolated { $0.settingsKeeper = keeper }
            _ = LoopSignal(loop: loop, name: .hangup) { keeper.reload(cause: "SIGHUP") { _ in } }
        }
    }

    /// Waits until the node has stopped; the exit code of the process.
    func waitForEnd() -> Int32 { end.wait() }

    /// Says that the node is about to go (`/readyz`, and each answer) while it goes on serving: for `drainDelay`, so
    /// that a balancer takes it off before anybody is refused, and until other nodes have what only this one has
    /// (cache rule: surplus replicas), for `drainTimeout` at most. Then drains. A second time it ends the node at once.
    private func stop() {
        guard context.beginDrain() else {
            logger.warning("second signal: stopping at once")
            return end.signal(code: 1)
        }
        // Nothing is read anew from now on.
        SystemService.of(context).assumeIsolated { $0.settingsKeeper?.close() }
        let delay = context.live.drainDelay
        logger.info("draining", metadata: ["delay": "\(delay.text)"])
        server.announceDrain()
        let waits = Collected<Void>(from: 2) { [self] _ in drain() }
        let timer = LoopTimer(loop: context.loopSet.loops[0]) { waits.add([]) }
        timer.start(after: delay)
        let limit = max(delay, context.live.drainTime)
        LoopParts.of(context.loopSet.loops[0]).nodeCluster.handOver(within: limit) { waits.add([]) }
    }

    /// Closes the ports and ends the node when what was under way is finished.
    private func drain() {
        context.services.enterEach { $0.drain() }
        // All at once: a request that is answered from now on is the last of its connection.
        let cuts = Collected<Int>(from: 3) { [self] cuts in
            let cut = cuts.reduce(0, +)
            if cut == 0 {
                logger.info("drained")
            } else {
                logger.warning("connections were cut: the drain took too long", metadata: ["cut": "\(cut)"])
            }
            let parts = LoopParts.of(context.loopSet.loops[0])
            // Only now: requests under way were done by other nodes.
            parts.nodeCluster.leave { [self] in
                // From here on nothing changes any more.
                parts.loop.run { [self] in
                    await LoopParts.of(context.loopSet.loops[0]).nodeCluster.registry.stop()
                    await context.services.stop(on: context.loopSet.loops[0])
                    end.signal(code: 0)
                }
            }
        }
        server.drain { cuts.add([$0]) }
        drainLoops { cuts.add([$0]) }
        context.loopSet.loops[0].run { [context] in
            await LoopParts.of(context.loopSet.loops[0]).nodeCluster.flushAnswers(within: context.live.drainTime)
            cuts.add([])
        }
    }

    /// Ends the connections of services on every loop; `completion` is called on the first.
    private func drainLoops(completion: @escaping @Sendable (_ cut: Int) -> Void) {
        let first = context.loopSet.loops[0]
        let time = context.live.drainTime
        let cuts = Collected<Int>(from: context.loopSet.loops.count) { completion($0.reduce(0, +)) }
        for loop in context.loopSet.loops {
            loop.execute { LoopParts.of(loop).drain(time: time) { cut in first.execute { cuts.add([cut]) } } }
        }
    }
}
