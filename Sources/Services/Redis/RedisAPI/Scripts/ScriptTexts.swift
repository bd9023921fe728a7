/// One loop's script cache. All loops of a node have the same scripts, apart from a brief delay. Scripts from SCRIPT
/// LOAD stay until SCRIPT FLUSH; the others are evicted oldest first.
struct ScriptTexts {
    private var scripts: [ScriptName: Script] = [:]
    private var loaded: Set<ScriptName> = []
    private var loadedBytes = 0
    /// The scripts that were cached without SCRIPT LOAD, oldest first.
    private var seen: [ScriptName] = []
    private var seenBytes = 0

    /// The cache needs limits, because programs that embed values in their scripts create new ones endlessly.
    static let seenMax = 500
    static let seenBytesMax = 16 << 20
    static let loadedBytesMax = 64 << 20

    subscript(name: ScriptName) -> Script? { scripts[name] }

    var allLoaded: [Script] { loaded.compactMap { scripts[$0] } }

    /// Returns false if the script is already known.
    mutating func see(_ script: Script) -> Bool {
        guard scripts[script.name] == nil else { return false }
        scripts[script.name] = script
        seen.append(script.name)
        seenBytes += script.text.count
        while seen.count > Self.seenMax || seenBytes > Self.seenBytesMax { forgetOldest() }
        return true
    }

    private mutating func forgetOldest() {
        let name = seen.removeFirst()
        seenBytes -= scripts[name]?.text.count ?? 0
        if !loaded.contains(name) { scripts[name] = nil }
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
