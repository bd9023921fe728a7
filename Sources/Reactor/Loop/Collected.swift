/// Collects the answers of a given number of loops or nodes. Used on one loop.
package final class Collected<Element: Sendable>: @unchecked Sendable {
    // Only the loop that waits touches it.

    private var oneLoop = OneLoop()
    private var elements: [Element] = []
    private var missing: Int
    private let completion: @Sendable ([Element]) -> Void

    package init(from count: Int, completion: @escaping @Sendable ([Element]) -> Void) {
        missing = count
        self.completion = completion
        if count == 0 { completion([]) }
    }

    package func add(_ more: [Element]) {
        oneLoop.assertSame()
        elements += more
        missing -= 1
        if missing == 0 { completion(elements) }
    }
}
