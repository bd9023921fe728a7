import Cluster
import Testing

@testable import CacheAPI

struct KeyCountTests {
    @Test(
        arguments: [(500..<1_024, 7), (501..<1_024, nil), (499..<1_024, nil), (499..<1_023, nil)]
            as [(Range<Int>, Int?)])
    func countsAddUpOnlyIfTheyCoverEachPartitionOnce(second: Range<Int>, total: Int?) {
        let all = Array(PartitionID.all)
        let counts = [
            KeyCount(keys: 3, partitions: Array(all[..<500])), KeyCount(keys: 4, partitions: Array(all[second])),
        ]
        #expect(KeyCount.total(of: counts) == total)
    }

    @Test(arguments: [[], [0, 0, 0, 0, 0, 0, 0, 0, 1], [0, 0, 0, 0, 0, 0, 0, 0, 0, 4]] as [[UInt8]])
    func aMalformedAnswerIsRefused(bytes: [UInt8]) { #expect(KeyCount.read(bytes) == nil) }
}
