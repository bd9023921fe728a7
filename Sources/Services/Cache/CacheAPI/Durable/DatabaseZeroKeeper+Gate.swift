import Cluster
import Host
import Reactor

// The questions about database 0 that decide whether gate 14 opens.
extension DatabaseZeroKeeper {
    func findOrigin() async -> ClusterOrigin {
        while !node.isDraining, cluster.obstacles(to: .finish).older.isEmpty {
            let (reports, missing) = await gatherReports()
            // A node that is only slow must not leave a new cluster with a cache in database 0.
            if missing.allSatisfy({ cluster.view.snapshot.links[$0] == nil }) {
                if reports.values.allSatisfy({ !$0.hasDisk }) { return .withoutDisks }
                let areNew = reports.values.allSatisfy { $0.hasDisk && ($0.stage == .waiting || $0.stage == .moved) }
                return areNew ? .new : .upgraded
            }
            await cluster.loop.sleep(for: .milliseconds(100))
        }
        return .upgraded
    }

    func findObjection() async throws -> String? {
        let (reports, missing) = await gatherReports()
        guard missing.isEmpty else { return "There is no answer from \(missing.phrase). Try again." }
        let diskless = reports.filter { !$0.value.hasDisk }.keys.sorted()
        guard diskless.isEmpty else { return "Redis database 0 moves to disk, so give \(diskless.phrase) a dataDir." }
        guard reports.values.allSatisfy(\.hasDurableDatabases) else {
            return "Databases 8 to 15 are still switching to the disk. Try again in a few seconds; see tribe status."
        }

        let bytes = try await DatabaseZeroMove(node: node).weigh()
        guard let (id, smallest) = reports.min(by: { ($0.value.room, $0.key) < ($1.value.room, $1.key) }),
            bytes > smallest.room
        else { return nil }
        return "The keys of Redis database 0 need \(Self.mebibytes(bytes)) on one node, where they are never evicted, "
            + "and \(id) has room for \(Self.mebibytes(smallest.room)): two thirds of its cache.memory, less its other "
            + "never-evicted entries. If database 0 is a cache, end its URL with /1 and empty database 0. Otherwise "
            + "raise cache.memory."
    }

    private static func mebibytes(_ bytes: Int) -> String {
        "\(NumberText.fixed(Double(bytes) / Double(1 << 20), 1)) MiB"
    }
}
