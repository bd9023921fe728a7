package import Reactor
import Structures

/// A value on its way into the table.
package enum CacheValue: ~Escapable {
    /// Bytes that the table copies.
    case bytes(Span<UInt8>)
    /// A blob that the table keeps by reference if it is too large for a record, and otherwise copies. The blob must be
    /// complete and charged to the table's account.
    case blob(Blob)
    /// A long structure. The `StoredTree` must not belong to a record yet.
    case tree(StoredTree)

    var count: Int {
        switch self {
        case .bytes(let span): span.count
        case .blob(let blob): blob.count
        case .tree(let tree): tree.elements.footprint
        }
    }

    var isTree: Bool { if case .tree = self { true } else { false } }
}
