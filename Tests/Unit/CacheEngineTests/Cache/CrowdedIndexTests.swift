import Testing

@testable import CacheEngine

/// A log or a snapshot gives its keys in the order of their hashes, and a clean-up may have left only the highest.
struct CrowdedIndexTests {
    /// The slots that removing every entry in ascending order would shift: the sum of the distances from home.
    private func displacement(_ table: borrowing SlotTable) -> Int {
        var sum = 0
        for index in 0..<table.end where table.words[index] != 0 {
            sum += index - table.idealSlot(of: table.words[index].slotHash)
        }
        return sum
    }

    @Test(arguments: [2, 20], [nil, 1, 5_000] as [Int?])
    func theTopOfTheHashesLoadsWithoutLongRuns(fraction: Int, reservesAfter: Int?) {
        let count = 30_000
        let width = (1 << 32) / fraction
        let hashes = (0..<count).map { UInt32((1 << 32) - width + $0 * width / count) }
        var index = PartitionIndex()
        for (number, hash) in hashes.enumerated() {
            if number == reservesAfter { index.reserve(count) }
            index.insert(hash, UInt32(number + 1))
        }
        index.move(visits: .max)
        let (shifts, moved, capacity) = (displacement(index.table), index.moved, index.table.capacity)
        #expect(shifts < 20 * count && moved < 20 * count && capacity <= 64 * count)

        for (number, hash) in hashes.enumerated() {
            index.remove(hash, UInt32(number + 1))
            guard number.isMultiple(of: 5_000), !index.isMoving else { continue }
            let shifts = displacement(index.table)
            #expect(shifts < 20 * count)
        }
        let left = index.count
        #expect(left == 0)
    }
}
