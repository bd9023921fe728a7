import Cluster
import Reactor
import Structures

@testable import CacheEngine
@testable import RedisCommands

/// Redis' commands on stored values that a file or a peer has made up. The input is:
///
///     type 1 | three commands, 1 each | the elements as fields, or the string of a HyperLogLog
///
/// Any reply will do for a malformed value. No command may trap, and its result must be fit to send to another node.
struct FuzzStructures: FuzzSubject {
    static let name = "structures"
    static let lengthMax = 512

    private static let commandCount = 3
    private static let elementsMax = 64
    private static let key = Array("k".utf8)
    private static let keys = [key, Array("out".utf8)]

    private let types = RedisType.all
    /// Only lends its memory account.
    private let cache: CacheDirectory
    /// A cache has a timer on its loop, so it must live as long as the process.
    private static let shared = Result {
        try CacheDirectory(loopSet: try LoopSet(count: 1), memory: 64 << 20, seed: PlacementSeed(rawValue: 7), node: 0)
    }

    init() throws { cache = try Self.shared.get() }

    /// For each command, the value that the commands before it have built; and the layouts of large structures.
    var seeds: [[UInt8]] {
        var seeds: [[UInt8]] = []
        for (number, type) in types.enumerated() {
            let keys = keyspace(nil)
            for command in type.commands.prefix(type.buildingCount) {
                _ = command.run(on: keys)
                guard let entry = keys.copy(of: Self.key.span) else { continue }
                seeds += type.commands.indices.map { [UInt8(number), UInt8($0), UInt8($0), 0] + fields(of: entry) }
            }
        }
        let (name, header) = (Array("a".utf8), StructureHeader(.hashed))
        var start = Elements()
        header.write(to: &start)
        var (hash, set, sorted) = (HashValue(start), NameTable(start, hasValues: false), SortedSetValue(start))
        hash.table.put(name.span, name.span, at: hash.table.find(name.span))
        let expired = Array("b".utf8)
        hash.set(expired.span, name.span)
        hash.table.setDeadline(500, of: expired.span)
        hash.table.settleHeader()
        set.put(name.span, Span(), at: set.find(name.span))
        sorted.set(name.span, to: 1, replacing: nil)
        for (kind, elements) in [(ValueKind.hash, hash.elements), (.set, set.elements), (.sortedSet, sorted.elements)] {
            let number = types.prefix { $0.kind != kind }.count
            seeds.append([UInt8(number), 0, 1, 2] + fields(of: StoredEntry(elements, kind)))
        }
        return seeds
    }

    private func fields(of entry: StoredEntry) -> [UInt8] {
        if let elements = entry.structure { return [UInt8](fields: (0..<elements.count).map { elements[$0] }) }
        var string: [UInt8] = []
        entry.withBytes { string = [UInt8](span: $0) }
        return string
    }

    func run(_ input: [UInt8]) -> Bool {
        let type = input.choice(at: 0, among: types)
        let value = Array(input.dropFirst(1 + Self.commandCount))
        var elements = Elements()
        for element in value.fields(countMax: Self.elementsMax) { elements.append(element.span) }
        let keys = keyspace(type.kind == .bytes ? StoredEntry(.bytes(value), .none) : StoredEntry(elements, type.kind))
        let answered = (1...Self.commandCount).count { input.choice(at: $0, among: type.commands).run(on: keys) }
        for key in Self.keys {
            guard let encoded = keys.copy(of: key.span)?.encoded else { continue }
            check((try? StoredEntry(decoding: encoded.span))?.encoded == encoded, "\(encoded) cannot travel")
        }
        return answered > 0
    }

    private func keyspace(_ entry: StoredEntry?) -> GatheredKeyspace {
        GatheredKeyspace(now: 1_000, in: cache, entries: [(Self.key, entry), (Self.keys[1], nil)])
    }
}
