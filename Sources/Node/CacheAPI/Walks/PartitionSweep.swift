import CacheEngine
package import Cluster
package import Host
package import Reactor

/// Removes entries of all nodes, partition by partition, each at its primary: those with a prefix, or everything. Used
/// on the home loop.
package final class PartitionSweep: @unchecked Sendable {
    // Only the home loop touches it; other loops carry the reference back.

    package enum Aim: Sendable {
        /// In database 0.
        case prefix([UInt8])
        case database(DatabaseID)
        /// Each partition at a moment of its own.
        case all

        fileprivate var database: DatabaseID {
            if case .database(let database) = self { database } else { .zero }
        }
    }

    private let node: NodeContext
    private let home: EventLoop
    private let aim: Aim
    private var plan: WalkPlan
    private let completion: @Sendable (WalkFault?) -> Void

    /// Entries looked at, or removed, in one step of all partitions together.
    private static let stepEntries = 4_096

    package init(_ aim: Aim, _ node: NodeContext, home: EventLoop, completion: @escaping @Sendable (WalkFault?) -> Void)
    {
        self.aim = aim
        self.node = node
        self.home = home
        self.completion = completion
        plan = WalkPlan(in: aim.database, isOrdered: false, entries: node.entriesAbout(asSeenFrom: home))
    }

    /// Calls the completion at home, later, once. After a fault the rest is left as it is.
    package func run() {
        home.assertInLoop()
        let works = plan.step(wanted: Self.stepEntries).map { place in
            WalkWork(
                partition: PartitionID(rawValue: UInt16(place.partition)), task: task(from: place.hash),
                database: aim.database)
        }
        guard !works.isEmpty else { return clearDurableGroups() }
        PartitionQuestions.ask(works, node, home: home) { [self] result in
            switch result {
            case .success(let answers):
                _ = plan.answered(answers, wanted: .max)
                run()
            case .failure(let fault): completion(fault)
            }
        }
    }

    private func clearDurableGroups() {
        guard case .all = aim, node.live.hasDurableGroups else { return completion(nil) }
        let works = DatabaseID.allDurable.compactMap(\.partition).map { WalkWork(partition: $0, task: .clear) }
        PartitionQuestions.ask(works, node, home: home) { [self] result in
            if case .failure(let fault) = result { completion(fault) } else { completion(nil) }
        }
    }

    private func task(from hash: UInt32) -> WalkWork.Task {
        switch aim {
        case .prefix(let prefix): .remove(prefix: prefix, from: hash)
        // Older nodes cannot flush a database, but can remove its keys one by one.
        case .database(.zero) where !node.hasDatabases(home: home): .remove(prefix: [], from: hash)
        case .database: .flush
        case .all: .clear
        }
    }
}
