package import CacheEngine
package import Reactor

/// Runs a command that touches the entries of its keys and nothing else, wherever those entries are.
package typealias KeyedHandler = @Sendable (any Keyspace, Arguments) throws(CommandError) -> Reply
