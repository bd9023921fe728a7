import Cluster
import Reactor

/// What one loop knows of the cluster: the view that the first loop has published, and the clients that are told of
/// changes. Used on its loop.
package final class LoopCluster {
    package private(set) var view: ClusterView
    package let events: EventStreams

    init(_ view: ClusterView, loop: EventLoop) {
        self.view = view
        events = EventStreams(loop: loop, start: view.snapshot.own.boot.rawValue)
    }

    /// Takes over what is published: how the cluster is now, and what has happened since the last time.
    func adopt(_ view: ClusterView, _ events: [ClusterEventLog.Entry]) {
        self.view = view
        for event in events { self.events.send(event) }
    }
}
