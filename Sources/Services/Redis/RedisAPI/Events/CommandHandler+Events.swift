import CacheEngine
import Reactor
import RedisCommands

extension CommandHandler {
    private typealias Events = @Sendable ([ObservedKeyspace.Effect], Arguments, Reply, any Keyspace) -> [KeyEvent]

    /// Makes the handler of a write command post its keyspace events. While those are off, that costs one load.
    func postingEvents(of command: String) -> CommandHandler {
        let events: Events
        if command == "transfer" {
            events = { effects, arguments, _, _ in effects.isEmpty ? [] : (try? Transfer(arguments))?.events ?? [] }
        } else {
            guard let rule = KeyEventRule.of(command) else { return self }
            events = { rule.events(of: $0, $1, $2, $3) }
        }
        return wrappingWrite { Self.wrap($0, events) }
    }

    private static func wrap(_ handler: @escaping KeyedHandler, _ events: @escaping Events) -> KeyedHandler {
        { keys, arguments throws(CommandError) in
            guard KeyEventSwitch.isOnAnywhere, let publisher = KeyEventPublisher.current else {
                return try handler(keys, arguments)
            }
            let observed = ObservedKeyspace(keys)
            let reply = try handler(observed, arguments)
            publisher.post(events(observed.effects, arguments, reply, keys))
            return reply
        }
    }
}

extension Transfer {
    fileprivate var events: [KeyEvent] {
        let new = KeyEvent(.new, "new", target)
        return switch kind {
        case .move: [new, KeyEvent(.generic, "move_from", source), KeyEvent(.generic, "move_to", target)]
        case .moveOver: [new, KeyEvent(.generic, "rename_from", source), KeyEvent(.generic, "rename_to", target)]
        case .copy, .copyOver: [new, KeyEvent(.generic, "copy_to", target)]
        case .swap: []
        }
    }
}
