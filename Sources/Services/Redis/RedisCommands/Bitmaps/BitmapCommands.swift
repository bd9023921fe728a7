import CacheEngine
import Reactor

/// The handlers of bitmaps stand in `BitmapCommands+…`, by what they do.
package enum BitmapCommands {
    static let offsetError = CommandError("ERR bit offset is not an integer or out of range")

    /// The offset of a bit, within what a value may have.
    static func offset(_ arguments: Arguments, _ index: Int, _ keys: any Keyspace) throws(CommandError) -> Int {
        try checked(arguments.integer(index, offsetError), keys)
    }

    static func checked(_ offset: Int64, _ keys: any Keyspace) throws(CommandError) -> Int {
        guard offset >= 0, offset >> 3 < keys.valueMax else { throw offsetError }
        return Int(offset)
    }
}
