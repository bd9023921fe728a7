import Cluster
import JobEngine
import Reactor

/// Messages for operators about problems that go beyond a single copy. They give the cause, then the remedy.
enum JobNotices {
    static func outranked(by nodes: [NodeID]) -> String {
        "its jobs began apart from those of \(nodes.phrase), for example while it ran alone. If it never had a job, it "
            + "joins them in a moment. If its data is not needed, stop it, empty its data directory, and start it "
            + "again. Otherwise start it alone under another cluster name until workers have finished its jobs. Then "
            + "stop it, move the files jobs* out of its data directory, and start it in the cluster. These files also "
            + "hold its schedules and durable databases"
    }

    static func beginning(without nodes: [NodeID]) -> String {
        "tribe jobs begin" + nodes.map { " --without \($0)" }.joined()
            + " (never if \(nodes.count == 1 ? nodes.phrase : "one of them") has had jobs)"
    }

    static func awaiting(_ peers: [NodeID]) -> String {
        "this node has heard no other since its start, so it cannot tell whether its data directory is an old one. "
            + "Start \(peers.count == 1 ? "" : "one of ")\(peers.phrase). If the directory is the latest: "
            + "tribe jobs begin" + peers.map { " --without \($0)" }.joined()
    }

    static func staleDiskSuspected(_ suspicion: StaleDiskSuspicion) -> String {
        let voter = suspicion.voter
        let opponents = suspicion.opponents.phrase
        return switch suspicion.reason {
        case .undecided(let missing):
            "\(voter) has kept its jobs alone, and \(opponents) has shared them, so one of them runs on an old data "
                + "directory. Start \(missing.phrase) with its files, which settles it. Or stop the node with the old "
                + "directory, empty that, and start it again"
        case .behind:
            "\(voter) runs on an old data directory, and lacks changes that \(opponents) has stored. Stop \(voter), "
                + "move that directory away, and start it again. If queues still wait: tribe jobs recover \(voter) "
                + "--accept-loss"
        }
    }

    static func diverged(_ count: Int, example: String) -> String {
        "\(count) of its job files differed from the other replicas and were set aside, such as \(example). They may "
            + "hold jobs that the cluster lacks: see docs/job-store.md, then move them out of the data directory"
    }

    static func timeAhead(_ count: Int) -> String {
        "a wrong clock has moved the time of \(count) job partition\(count == 1 ? "" : "s") ahead; it is set back "
            + "within seconds"
    }

    static func rewound(by lead: Interval) -> String {
        "a wrong clock had moved the time of job partitions "
            + "\(DurationText.approximate(milliseconds: lead.milliseconds)) ahead, and "
            + "it was set back. Jobs delayed meanwhile may start that much late: "
            + "tribe jobs retry starts one now"
    }

    static let disputed =
        "replicas of a job partition differ, and too few are running to tell which is right: start the missing nodes"

    static let suspended = "pushes and schedules are paused since a restore: tribe jobs resume starts them"

    static func copied(_ mark: RegistryRecord) -> String {
        let node = mark.version.node
        let cause =
            AddressChange(mark.reason).map {
                "all addresses are new and this cluster may be a copy (\(node) has moved \($0.text))"
            } ?? "this cluster may be a copy (the data directory of \(node) was copied, or has a new address)"
        return "pushes and schedules are paused, because \(cause): if it has only moved, tribe jobs resume starts them"
    }

    static let unvouched =
        "its pushes and schedules are paused, because its data directory was copied, or has a new address: start a "
        + "node that has not moved, or send tribe jobs resume to this one"

    static let outgrown =
        "its disk is too full to catch up, even after a purge: give it more space, or purge, stop it, empty its data "
        + "directory and start it again (docs/job-store.md)"

    static let noKeys = "it leads pushed queues and cannot sign their calls: set jobs.push.keysFile on this node"

    static func missingZones(_ names: [String]) -> String {
        "schedules cannot fire, because this node lacks the time zone \(names[0]): install tzdata, then tribe reload"
    }

    static let restoring = "a backup is being restored, and no jobs are taken until that ends"
}
