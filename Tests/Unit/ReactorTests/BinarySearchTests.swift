import Reactor
import Testing

struct BinarySearchTests {
    @Test(arguments: 0...9) func thePartitioningIndexIsThatOfALinearSearch(count: Int) {
        let sorted = (0..<count).map { $0 / 2 }.dropFirst(min(count, 1))
        for bound in -1...count {
            let expected = sorted.firstIndex { $0 >= bound } ?? sorted.endIndex
            #expect(sorted.partitioningIndex { $0 >= bound } == expected)
        }
    }
}
