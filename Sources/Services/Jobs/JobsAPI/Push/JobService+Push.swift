import Cluster
package import Host
import JobEngine
import Reactor
import Settings

// The signing keys and the address guard for this node's pushes.
extension JobService {
    /// `keys` is nil if `jobs.push.keysFile` is not set. Called at startup and on each reload. Also makes the schedules
    /// reread their time zones.
    package func adopt(_ keys: PushKeys?) {
        parts?.pusher.keys = keys ?? developmentKeys
        parts?.schedules.forgetZones()
    }

    var pushKeys: PushKeys? { parts?.pusher.keys }

    /// Returns the reason why the cluster cannot push to these URLs, or nil if it can.
    func objection(to urls: [String]) -> String? {
        guard let pusher = parts?.pusher, pusher.keys != nil else {
            return "pushes are signed, and there is no key: set jobs.push.keysFile on all nodes (docs/push.md)"
        }
        return urls.compactMap { HTTPURL($0)?.address.flatMap { pusher.addresses.objection(to: $0) } }.first
    }

    /// Called when the settings or the roster change. Nodes with host names are added a moment later, after a lookup.
    func updateGuard(_ roster: Roster) {
        guard let parts else { return }
        let settings = parts.partitions.settings
        let node = parts.cluster.node
        let allowed = settings.jobs.pushAllow.compactMap(IPNetwork.init)
        parts.pusher.addresses.allowed = allowed + (settings.isDevelopment ? AddressGuard.loopback : [])

        guard guardedRoster != roster.version else { return }
        guardedRoster = roster.version
        let own = [node.httpAddress, node.respAddress]
        let ports = roster.nodes.flatMap { node in
            [node.peer, node.http, node.resp].map {
                node.host.contains(":") ? "[\(node.host)]:\($0)" : "\(node.host):\($0)"
            }
        }
        let ownPorts = own.compactMap { $0.split(separator: ":").last.flatMap { UInt16($0) } }
        parts.pusher.addresses.ownPorts = Set(ownPorts + [settings.ownNode?.peer].compactMap { $0.map(UInt16.init) })
        parts.pusher.addresses.nodes = (own + ports).compactMap { try? SocketAddress(parsing: $0) }

        guard !roster.hostNames.isEmpty else { return }
        loop.offload {
            (own + ports).flatMap { (try? SocketAddress.resolve($0)) ?? [] }
        } completion: { [self] nodes in
            if guardedRoster == roster.version { parts.pusher.addresses.nodes = nodes }
        }
    }

    package nonisolated func attach(to parts: LoopParts) -> (any LoopPart)? { LoopJobs(self, parts) }
}

/// The job service's part of each loop. Installs the QStash front and, on the first loop, drains pushes at shutdown.
private final class LoopJobs: LoopPart {
    private let jobs: JobService
    private let loop: EventLoop

    init(_ jobs: JobService, _ parts: LoopParts) {
        self.jobs = jobs
        loop = parts.loop
        parts.api.prefixedFronts.append(QStashFront(parts.api))
    }

    func drain(time: Interval, completion: @escaping (_ cut: Int) -> Void) {
        guard loop === jobs.loop else { return completion(0) }
        let completion = LoopBound(completion, on: loop)
        jobs.assumeIsolated { jobs in
            guard let pusher = jobs.parts?.pusher else { return completion.value(0) }
            pusher.drain(time: time) { completion.value(0) }
        }
    }
}
