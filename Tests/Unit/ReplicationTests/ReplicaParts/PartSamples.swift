import Cluster
import Replication

/// Values for the tests of a replica's parts.
enum PartSamples {
    static let (a, b) = (copy("a"), copy("b"))

    private static func copy(_ name: String) -> CopyID { CopyID(node: NodeID(name)!, boot: BootID(rawValue: 1)) }

    static func record(_ primaryEpoch: UInt64, _ primary: CopyID, missed: [NodeID] = []) -> PartitionRecord {
        PartitionRecord(
            primaryEpoch: PrimaryEpoch(rawValue: primaryEpoch), primary: primary, complete: [primary], missed: missed)
    }
}
