import Cluster
import Reactor

/// One loop's cluster state: the view that the first loop published, and the clients that subscribe to changes. Used
/// only on its loop.
package final class LoopCluster {
    package private(set) var view: ClusterView
    package let events: EventStreams

    init(_ view: ClusterView, loop: EventLoop) {
        self.view = view
        events = EventStreams(loop: loop, start: view.snapshot.own.boot.rawValue)
    }

    /// Stores a newly published view, and sends subscribers the events since the previous one.
    func adopt(_ view: ClusterView, _ events: [ClusterEventLog.Entry]) {
        self.view = view
        for event in events { self.events.send(event) }
    }
}
