import Reactor

/// The job partitions in an answer of `/v1/cluster/partitions`.
struct JobPartitionsReport: Decodable {
    private struct Partition: Decodable {
        let id: Int
        let state: String
        let leader: String?
        let moving: Bool
        let copies: [Copy]
    }

    private struct Copy: Decodable {
        let node: String
        let voter: Bool
        /// Nil if it is not known.
        let behind: Int?
        let trouble: String?
    }

    private let jobs: [Partition]?

    /// A table, and then each trouble once, however many partitions have it. Empty if there are no partitions.
    func text(movingOnly: Bool) -> String {
        let shown = (jobs ?? []).filter { !movingOnly || $0.moving }
        guard !shown.isEmpty else { return "" }

        var troubles: [String] = []
        for copy in shown.flatMap(\.copies) {
            guard let line = copy.trouble.map({ "\(copy.node): \($0)\n" }), !troubles.contains(line) else { continue }
            troubles.append(line)
        }
        let header = ["JOB PARTITION", "STATE", "LEADER", "VOTERS", "LEARNERS", "BEHIND"]
        return Terminal.table([header] + shown.map(Self.cells)) + (troubles.isEmpty ? "" : "\n" + troubles.joined())
    }

    private static func cells(of partition: Partition) -> [String] {
        let voters = partition.copies.filter(\.voter).map(\.node)
        let learners = partition.copies.filter { !$0.voter }.map(\.node)
        let behind = partition.copies.filter { $0.behind != 0 }.map { "\($0.node):\($0.behind?.description ?? "?")" }
        return ["\(partition.id)", partition.state, partition.leader ?? "-"]
            + [voters, learners, behind].map { $0.isEmpty ? "-" : $0.joined(separator: ",") }
    }
}
