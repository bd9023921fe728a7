/// One loop's script cache. All loops of a node have the same scripts, apart from a brief delay. Scripts from SCRIPT
/// LOAD stay until SCRIPT FLUSH; among the others, the least recently used is evicted.
struct ScriptTexts {
    private var scripts: [ScriptName: Script] = [:]
    private var loaded: Set<ScriptName> = []
    private var loadedBytes = 0
    /// The scripts that were cached without SCRIPT LOAD, oldest first.
    private var seen: [Script] = []
    private var seenBytes = 0

    /// The cache needs limits, because programs that embed values in their scripts create new ones endlessly.
    static let seenMax = 500
    static let seenBytesMax = 16 << 20
    static let loadedBytesMax = 64 << 20

    subscript(name: ScriptName) -> Script? { scripts[name] }

    var allLoaded: [Script] { loaded.compactMap { scripts[$0] } }

    /// Replaces an equal script, so that all loops note their uses in the same one.
    mutating func remember(_ script: Script) {
        guard scripts.updateValue(script, forKey: script.name) == nil else {
            if let index = seen.firstIndex(where: { $0.name == script.name }) { seen[index] = script }
            return
        }
        seenBytes += script.text.count
        while seen.count >= Self.seenMax || seenBytes > Self.seenBytesMax { evictLeastRecentlyUsed() }
        seen.append(script)
    }

    private mutating func evictLeastRecentlyUsed() {
        let script = seen.remove(at: seen.indices.min { seen[$0].lastUse < seen[$1].lastUse } ?? 0)
        seenBytes -= script.text.count
        if !loaded.contains(script.name) { scripts[script.name] = nil }
    }

    func hasRoom(for script: Script) -> Bool {
        loaded.contains(script.name) || loadedBytes + script.text.count <= Self.loadedBytesMax
    }

    mutating func load(_ script: Script) {
        guard loaded.insert(script.name).inserted else { return }
        scripts[script.name] = script
        loadedBytes += script.text.count
    }
}
