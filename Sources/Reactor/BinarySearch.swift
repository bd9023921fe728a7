extension RandomAccessCollection where Index == Int {
    /// The index of the first element that satisfies `isInSecondPart`, or `endIndex`. All later elements must satisfy
    /// it too. Takes O(log n) calls.
    @inlinable
    package func partitioningIndex(where isInSecondPart: (Element) -> Bool) -> Int {
        var low = startIndex
        var high = endIndex
        while low < high {
            let middle = low + (high - low) / 2
            if isInSecondPart(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
