import Reactor
import RedisCommands

/// The texts that the calls of the running message have carried so far. Its later calls name them by digest, and must
/// find them even if the first call was refused, or the script cache has evicted them since.
struct CarriedTexts {
    /// Calls are hashed only after a miss in the script cache, which is rare.
    private var unhashed: [ArgumentList] = []
    private var calls: [ScriptName: ArgumentList] = [:]

    mutating func recordText(_ command: Command, _ arguments: Arguments) {
        if command.isScript, !command.namesScript { unhashed.append(ArgumentList(arguments)) }
    }

    /// The words of a call whose second word is this script's text.
    mutating func call(of name: ScriptName) -> ArgumentList? {
        while let list = unhashed.popLast() { calls[ScriptName(SHA1Digest(of: list.arguments[1]))] = list }
        return calls[name]
    }
}
