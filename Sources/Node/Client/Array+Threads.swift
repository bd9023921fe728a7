import Dispatch
import Synchronization

extension Array where Element: Sendable {
    /// Like `map`, but all elements at once. It is for work that blocks, so each gets a queue, and with it a thread.
    func mapOnThreads<Value: Sendable>(
        _ transform: @escaping @Sendable (Element) throws -> Value
    ) -> [Result<Value, any Error>] {
        let results = Mutex<[Result<Value, any Error>?]>(map { _ in nil })
        let group = DispatchGroup()
        for (index, element) in enumerated() {
            DispatchQueue(label: "tribe").async(group: group) {
                let result = Result { try transform(element) }
                results.withLock { $0[index] = result }
            }
        }
        group.wait()
        return results.withLock { $0.compactMap(\.self) }
    }
}
