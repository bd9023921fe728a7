import Cluster
import Host
import Replication
import Web

extension MetricsPage {
    /// The cluster as this node sees it.
    func writeCluster(to page: inout FamilyList) {
        let snapshot = cluster.snapshot
        page.family("tribe_cluster_members", .gauge, "Members by state, as this node sees them.")
        for state in MemberState.allCases {
            page.sample([("state", state.word)], snapshot.members.count { $0.state == state })
        }
        page.family(MetricName.clusterMemberState, .gauge, "1 for the state of each member.")
        for member in snapshot.members {
            let labels = [("member", member.id.text), ("state", member.state.word)]
            page.sample(labels, 1)
        }
        page.single(
            "tribe_cluster_roster_generation", .gauge, "Generation of the roster in force.", snapshot.roster.generation)
        writePartitions(to: &page)
        writeLinks(to: &page)
    }

    /// A node by itself has all.
    private func writePartitions(to page: inout FamilyList) {
        let partitionCounts = cluster.partitions.partitionCounts
        let own =
            partitionCounts.map { $0.shares[cluster.snapshot.own.id] ?? .init() } ?? .init(primaries: PartitionID.count)
        page.family("tribe_cluster_partitions", .gauge, "Partitions of this node, by role.")
        page.sample([("role", "primary")], own.primaries)
        page.sample([("role", "copy")], own.copies)
        page.sample([("role", "unfilled")], own.unfilled)
        page.single(
            "tribe_cluster_partitions_moving", .gauge, "Partitions that are still moving between nodes.",
            partitionCounts?.moving ?? 0)
    }

    private func writeLinks(to page: inout FamilyList) {
        let links = readings.flatMap(\.links).map { link in
            (labels: [("peer", link.peer.text), ("kind", "\(link.kind)")], statistics: link.statistics)
        }
        guard !links.isEmpty else { return }
        func write(_ name: String, _ kind: PrometheusText.Kind, _ help: String, _ value: (LinkStatistics) -> UInt64) {
            page.family(name, kind, help)
            for link in links { page.sample(link.labels, value(link.statistics)) }
        }
        func write(_ name: String, _ help: String, _ label: String, _ values: (LinkStatistics) -> [(String, UInt64)]) {
            page.family(name, .counter, help)
            for link in links {
                for (word, count) in values(link.statistics) { page.sample(link.labels + [(label, word)], count) }
            }
        }
        write("tribe_link_up", .gauge, "1 while the link is up.") { $0.isUp ? 1 : 0 }
        write("tribe_link_bytes_total", "Bytes of frames, without TLS.", "direction") {
            [("sent", $0.bytesSent), ("received", $0.bytesReceived)]
        }
        write("tribe_link_frames_total", "Frames.", "direction") {
            [("sent", $0.framesSent), ("received", $0.framesReceived)]
        }
        write("tribe_link_frames_dropped_total", .counter, "Outgoing frames dropped because the queue was full.") {
            $0.framesDropped
        }
        write("tribe_link_dials_total", .counter, "Connection attempts.") { $0.dials }
        write("tribe_link_dial_failures_total", "Failed connection attempts.", "reason") { statistics in
            DialFailure.allCases.map { ("\($0)", statistics.dialFailures[$0, default: 0]) }
        }
        write("tribe_link_connects_total", .counter, "Times the link came up.") { $0.connects }
        write("tribe_link_losses_total", "Times the link was lost, by cause.", "evidence") { statistics in
            LinkEvidence.allCases.map { ("\($0)", statistics.losses[$0, default: 0]) }
        }
    }
}
