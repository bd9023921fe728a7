import Cluster
import Reactor

/// What one loop knows of the cluster: the view that the first loop has published, and the clients that are told of
/// changes. Used on its loop.
package final class LoopCluster {
    package private(set) var view: ClusterView
    package let events: EventStreams
    /// The oldest version of the peer protocol that a linked node speaks.
    package private(set) var protocolMin = Hello.versionsSpoken.upperBound

    package private(set) var allowsStructures = false

    init(_ view: ClusterView, loop: EventLoop) {
        self.view = view
        events = EventStreams(loop: loop, start: view.snapshot.own.boot.rawValue)
    }

    /// Takes over what is published: how the cluster is now, and what has happened since the last time.
    func adopt(_ view: ClusterView, _ events: [ClusterEventLog.Entry]) {
        self.view = view
        allowsStructures = view.allowsStructures
        protocolMin = view.snapshot.protocols.values.min() ?? protocolMin
        for event in events { self.events.send(event) }
    }
}
