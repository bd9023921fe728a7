import Cluster
import Host
import Reactor
import RedisCommands
import Settings
import Synchronization

/// Which keyspace events a node publishes.
///
/// A subscriber on one node hears of keys on all, so `CONFIG SET notify-keyspace-events` has to reach the whole
/// cluster. It goes through the registry, where it overrides the setting until it is set to the setting's value again.
final class KeyEventSwitch: @unchecked Sendable {
    // `active` is safe on any thread; the rest is used on the first loop only.

    static let parameter = "notify-keyspace-events"
    static let setting = Setting(
        "cache.keyspaceEvents", \.keyspaceEvents, .letters(of: KeyEventTypes.alphabet), .live, default: "none",
        "Keyspace events to publish, as in Redis' `notify-keyspace-events`. `CONFIG SET` overrides it on all nodes.")

    private static let registryKey = "redis/\(parameter)"
    /// Nodes of this process with events on. Handlers do not know their node, and finding it would slow every write.
    private static let nodesOn = Atomic<Int>(0)

    private var oneLoop = OneLoop()
    private let loopSet: LoopSet
    private let active = Atomic<UInt16>(0)
    private var ofSettings: KeyEventTypes
    private var ofRegistry: KeyEventTypes?
    private var isStopped = false

    init(_ start: ServiceStart) {
        loopSet = start.loopSet
        ofSettings = KeyEventTypes(start.settings.keyspaceEvents) ?? []
    }

    @inline(__always)
    static var isOnAnywhere: Bool { nodesOn.load(ordering: .relaxed) > 0 }

    var types: KeyEventTypes { KeyEventTypes(rawValue: active.load(ordering: .relaxed)) }

    func adopt(_ settings: NodeSettings) {
        ofSettings = KeyEventTypes(settings.keyspaceEvents) ?? []
        update()
    }

    /// The value is a JSON string, and none of its letters needs escaping.
    func adopt(_ registry: RegistryView) {
        ofRegistry = registry[Self.registryKey]?.value.flatMap {
            KeyEventTypes(String(decoding: $0.dropFirst().dropLast(), as: UTF8.self))
        }
        update()
    }

    func stop() {
        isStopped = true
        update()
    }

    private func update() {
        oneLoop.assertSame()
        let old = types
        let new = isStopped ? [] : ofRegistry ?? ofSettings
        guard old != new else { return }
        active.store(new.rawValue, ordering: .relaxed)
        if old.isOn != new.isOn { Self.nodesOn.add(new.isOn ? 1 : -1, ordering: .relaxed) }
        for loop in loopSet.loops { loop.executeHereOrThere { LoopRedis.of(loop).events.adopt(new) } }
    }

    /// From any loop. `completion` is called on the first one, when every linked node has the value.
    ///
    /// - Parameter onlyAdds: the types that are on stay on.
    func set(
        _ wanted: KeyEventTypes, onlyAdds: Bool, by author: String,
        completion: @escaping @Sendable (_ isSet: Bool) -> Void
    ) {
        let first = loopSet.loops[0]
        first.executeHereOrThere { [self] in
            let types = onlyAdds ? wanted.union(ofRegistry ?? ofSettings) : wanted
            let value = types == ofSettings ? nil : Array("\"\(types.text)\"".utf8)
            // Libraries set this each time they connect.
            guard (value == nil ? nil : types) != ofRegistry else { return completion(true) }
            LoopParts.of(first).nodeCluster.registry.change(Self.registryKey, to: value, by: author) { outcome in
                if case .refused = outcome { completion(false) } else { completion(true) }
            }
        }
    }
}
