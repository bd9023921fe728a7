import Reactor

/// The job partitions in an answer of `/v1/cluster/partitions`, as a table.
struct JobPartitionsReport {
    private var rows: [[String]] = []
    /// Each once, however many partitions have it.
    private var troubles: [String] = []

    init(_ bytes: [UInt8], movingOnly: Bool) {
        guard let document = try? JSONDocument(bytes), var partitions = document.root.member("jobs")?.elements else {
            return
        }
        while let partition = partitions.next() {
            if !movingOnly || partition.member("moving")?.boolean == true { add(partition) }
        }
    }

    /// Empty if there are none.
    var text: String {
        guard !rows.isEmpty else { return "" }
        let table = Terminal.table([["JOB PARTITION", "STATE", "LEADER", "VOTERS", "LEARNERS", "BEHIND"]] + rows)
        return table + (troubles.isEmpty ? "" : "\n" + troubles.joined())
    }

    private mutating func add(_ partition: JSONValue) {
        var voters: [String] = []
        var learners: [String] = []
        var behind: [String] = []
        guard var copies = partition.member("copies")?.elements else { return }
        while let copy = copies.next() {
            let node = copy.member("node")?.string ?? "?"
            if copy.member("voter")?.boolean == true { voters.append(node) } else { learners.append(node) }
            let count = copy.member("behind")?.integer(as: Int.self)
            if count != 0 { behind.append("\(node):\(count.map(String.init) ?? "?")") }
            if let trouble = copy.member("trouble")?.string, !troubles.contains("\(node): \(trouble)\n") {
                troubles.append("\(node): \(trouble)\n")
            }
        }
        let number = "\(partition.member("id")?.integer(as: Int.self) ?? 0)"
        rows.append(
            [number, partition.member("state")?.string ?? "?", partition.member("leader")?.string ?? "-"]
                + [voters, learners, behind].map { $0.isEmpty ? "-" : $0.joined(separator: ",") })
    }
}
