import CacheEngine
import Cluster
package import Reactor

/// The options of SORT and SORT_RO.
package struct SortRequest {
    private(set) var isDescending = false
    private(set) var isAlphabetic = false
    /// False after a BY without a star.
    private(set) var sorts = true
    private(set) var weight: SortPattern?
    private(set) var outputs: [SortPattern] = []
    /// The index of the key to store the result under.
    private(set) var destination: Int?
    private var offset = 0
    /// Negative for no limit.
    private var limit = -1

    package init(_ arguments: Arguments, mayStore: Bool) throws(CommandError) {
        var index = 2
        while index < arguments.count {
            let left = arguments.count - index - 1
            if arguments.has("asc", at: index) || arguments.has("desc", at: index) {
                isDescending = arguments.has("desc", at: index)
            } else if arguments.has("alpha", at: index) {
                isAlphabetic = true
            } else if arguments.has("limit", at: index), left >= 2 {
                offset = Int(try arguments.integer(index + 1))
                limit = Int(try arguments.integer(index + 2))
                index += 2
            } else if mayStore, arguments.has("store", at: index), left >= 1 {
                index += 1
                destination = index
            } else if arguments.has("by", at: index), left >= 1 {
                index += 1
                weight = SortPattern(arguments[index])
                if weight?.readsKeys == false { sorts = false }
            } else if arguments.has("get", at: index), left >= 1 {
                index += 1
                outputs.append(SortPattern(arguments[index]))
            } else {
                throw .syntax
            }
            index += 1
        }
    }

    /// Patterns read keys that the command does not name, so neither routing nor access checks have seen them.
    package var readsOtherKeys: Bool { (sorts && weight != nil) || outputs.contains { $0.readsKeys } }

    /// The part of the sorted items that LIMIT asks for.
    func range(among count: Int) -> Range<Int> {
        let start = min(max(0, offset), count)
        return start..<(limit < 0 ? count : start + min(limit, count - start))
    }
}

/// The word behind BY or GET.
enum SortPattern {
    /// `#`.
    case item
    /// A word without a star.
    case nothing
    /// The item takes the place of the first star. A field follows `->`.
    case key(prefix: [UInt8], suffix: [UInt8], field: [UInt8]?)

    init(_ word: Span<UInt8>) {
        let bytes = [UInt8](span: word)
        guard let star = bytes.firstIndex(of: UInt8(ascii: "*")) else {
            self = bytes == [UInt8(ascii: "#")] ? .item : .nothing
            return
        }
        let arrow = stride(from: star + 1, to: bytes.count - 2, by: 1).first {
            bytes[$0] == UInt8(ascii: "-") && bytes[$0 + 1] == UInt8(ascii: ">")
        }
        self = .key(
            prefix: Array(bytes[..<star]), suffix: Array(bytes[star + 1..<(arrow ?? bytes.count)]),
            field: arrow.map { Array(bytes[($0 + 2)...]) })
    }

    var readsKeys: Bool { if case .key = self { true } else { false } }

    /// Nil for a key that is absent or of another type.
    func value(for item: [UInt8], in keys: any Keyspace, _ database: DatabaseID) -> [UInt8]? {
        switch self {
        case .item: return item
        case .nothing: return nil
        case .key(let prefix, let suffix, let field):
            guard prefix.count + item.count + suffix.count <= CacheKey.lengthMax else { return nil }
            let name = prefix + item + suffix
            guard !DatabaseID.isReserved(name.span) else { return nil }
            let key = database.key(for: name.span)
            if let field { return (try? keys.readHash(key.span))?.value(of: field.span) }
            var value: [UInt8]?
            let facts = keys.read(key.span) { value = [UInt8](span: $0) }
            return facts?.kind == .bytes ? value : nil
        }
    }
}
