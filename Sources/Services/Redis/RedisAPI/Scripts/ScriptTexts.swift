/// The scripts that one loop knows by name. All loops of a node know the same, but for the moment in which they tell
/// each other. What SCRIPT LOAD has brought stays until SCRIPT FLUSH; of others the latest are kept.
struct ScriptTexts {
    private var scripts: [ScriptName: Script] = [:]
    private var loaded: Set<ScriptName> = []
    private var loadedBytes = 0
    /// Those that nobody has loaded, the latest last.
    private var seen: [ScriptName] = []
    private var seenBytes = 0

    /// Programs that write values into their scripts make new ones without end.
    static let seenMax = 500
    static let seenBytesMax = 16 << 20
    static let loadedBytesMax = 64 << 20

    subscript(name: ScriptName) -> Script? { scripts[name] }

    var allLoaded: [Script] { loaded.compactMap { scripts[$0] } }

    /// False: it is known already.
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
