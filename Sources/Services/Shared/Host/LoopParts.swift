package import Reactor
package import Settings
package import Web

/// The state that a service keeps on one loop. Every call is on that loop.
package protocol LoopPart: AnyObject {
    /// Opens the service's own port, once every loop has its parts and all services have started.
    func listen() throws
    func adopt(_ settings: NodeSettings)
    /// Applies to new connections. Nil means plain TCP.
    func adopt(_ tls: TLSContext?)
    /// The loop has a new token table, so clients that are logged in need checking again.
    func tokensChanged()
    /// Called every 100 ms with the lateness of the loop's timer.
    func tick(lateness: Interval)
    func add(to reading: inout LoopReading)
    /// Closes the service's port and ends its connections, cutting those that take over `time`.
    func drain(time: Interval, completion: @escaping (_ cut: Int) -> Void)
}

extension LoopPart {
    package func listen() throws {}
    package func adopt(_ settings: NodeSettings) {}
    package func adopt(_ tls: TLSContext?) {}
    package func tokensChanged() {}
    package func tick(lateness: Interval) {}
    package func add(to reading: inout LoopReading) {}
    package func drain(time: Interval, completion: @escaping (_ cut: Int) -> Void) { completion(0) }
}

/// A node's per-loop state, which any code running on the loop can look up.
package final class LoopParts {
    package let node: NodeContext
    package let loop: EventLoop
    package let access: LoopAccess
    package let api: APIService
    package let cluster: LoopCluster
    package let registry = LoopRegistry()
    /// The parts that services have attached, in the order of the services.
    package private(set) var services: [any LoopPart] = []
    /// On the first loop: the node's part in the cluster.
    private let firstCluster: NodeCluster?
    private var hostNames: HostNames { didSet { api.adopt(hosts: hostNames.all) } }

    /// Call it on `loop`. Only the first loop gets a `nodeCluster`.
    package init(node: NodeContext, loop: EventLoop, nodeCluster: NodeCluster?) {
        self.node = node
        self.loop = loop
        cluster = LoopCluster(node.clusterAtStart, loop: loop)
        access = LoopAccess(tokens: node.tokensAtStart, failures: node.failedLogins)
        api = APIService(node: node, loop: loop, access: access)
        hostNames = HostNames(roster: node.settings.rosterHostNames, settings: node.settings.hostNames)
        firstCluster = nodeCluster

        loop.occupant = self
        api.adopt(hosts: hostNames.all)
        for service in node.services.all {
            if let part = service.attach(to: self) { services.append(part) }
        }

        loop.lagWatcher = { [unowned self] lateness in
            for part in services { part.tick(lateness: lateness) }
            // Only the first loop hears from peers, so a stall on another loop does not explain their silence.
            nodeCluster?.lag(lateness)
        }
    }

    /// Available only on the first loop.
    package var nodeCluster: NodeCluster {
        guard let firstCluster else { preconditionFailure("the node's part in the cluster is on the first loop") }
        return firstCluster
    }

    package subscript<Part: LoopPart>(_ type: Part.Type) -> Part {
        for part in services where Swift.type(of: part) == type {
            if let found = part as AnyObject as? Part { return found }
        }
        preconditionFailure("no service has attached a \(type)")
    }

    /// Applies changed settings on this loop. Those that each request reads are in `NodeContext.live`.
    package func adopt(_ settings: NodeSettings) {
        for part in services { part.adopt(settings) }
        hostNames.settings = settings.hostNames
    }

    /// The roster has changed.
    func adopt(hosts: [String]) { hostNames.roster = hosts }

    /// Applies to new connections. Nil means plain TCP.
    package func adopt(_ tls: TLSContext?) {
        for part in services { part.adopt(tls) }
        hostNames.certificate = tls?.certificate?.hostNames ?? []
    }

    /// Ends the event streams and the connections of services. See `LoopPart.drain`.
    package func drain(time: Interval, completion: @escaping @Sendable (_ cut: Int) -> Void) {
        cluster.events.end()
        let cuts = Collected<Int>(from: services.count) { completion($0.reduce(0, +)) }
        for part in services { part.drain(time: time) { cuts.add([$0]) } }
    }

    package static func of(_ loop: EventLoop) -> LoopParts {
        loop.assertInLoop()
        guard let parts = loop.occupant as? LoopParts else { preconditionFailure("loop \(loop.index) has no parts") }
        return parts
    }
}
