import Reactor
import Synchronization

/// A `MemoryBudget` that counts bytes but never refuses a reservation. See `MemoryAccount.owed`.
package final class MemoryDebt: MemoryBudget {
    private let count = Atomic<Int>(0)

    package var bytes: Int { count.load(ordering: .relaxed) }

    package var bytesMax: Int { .max }

    package func reserve(_ bytes: Int) -> Bool {
        count.wrappingAdd(bytes, ordering: .relaxed)
        return true
    }

    package func release(_ bytes: Int) { count.wrappingSubtract(bytes, ordering: .relaxed) }
}
