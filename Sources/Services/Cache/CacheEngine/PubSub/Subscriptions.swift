import Reactor

/// Identifies a subscriber. Numbers are never reused.
package struct SubscriberID: Hashable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }
}

/// The channel and pattern subscriptions of one loop.
///
/// This is a pure core: it finds the recipients of a message, and the caller delivers the message. Results are in
/// subscription order: channels before patterns, patterns by their first subscription, and subscribers by when they
/// subscribed.
///
/// Every size has a limit, and so does the work of matching a channel against the patterns, because one match can cost
/// the channel's length times the pattern's.
package struct Subscriptions: Sendable {
    package struct Limits: Sendable {
        /// The longest channel name, in bytes.
        package var channelLengthMax = 32 << 10
        /// The longest pattern, in bytes.
        package var patternLengthMax = 1 << 10
        /// The total bytes of all distinct patterns. Each message is matched against all of them.
        package var patternBytesMax = 1 << 20
        /// The most subscriptions of all subscribers together, to channels and to patterns.
        package var subscriptionsMax = 1 << 20
        /// The most bytes that may be compared when one message's channel is matched against the patterns.
        package var matchWorkMax = 1 << 24

        package init() {}
    }

    package enum Kind: Sendable, CaseIterable {
        case channel, pattern
        /// A channel of SSUBSCRIBE. Shard channels have a separate namespace, and no pattern matches them.
        case shardChannel
    }

    package enum Failure: Error, Equatable, Sendable {
        case nameTooLong
        /// The limit on subscriptions or on pattern bytes is reached.
        case full
        /// Matching the channel against the patterns would take too long.
        case tooMuchWork
    }

    /// The subscribers that get a message for the same reason: they subscribed to its channel, or to `pattern`.
    package struct Audience: Equatable, Sendable {
        package let pattern: [UInt8]?
        package let subscribers: [SubscriberID]
    }

    private typealias Subscribers = OrderedTable<SubscriberID, Void>

    private struct Pattern {
        let matcher: GlobPattern
        var subscribers = Subscribers()
    }

    private struct Holdings {
        var channels = OrderedTable<[UInt8], Void>()
        var patterns = OrderedTable<[UInt8], Void>()
        var shardChannels = OrderedTable<[UInt8], Void>()

        var isEmpty: Bool { channels.isEmpty && patterns.isEmpty && shardChannels.isEmpty }
    }

    package let limits: Limits
    private var channels = OrderedTable<[UInt8], Subscribers>()
    private var shardChannels = OrderedTable<[UInt8], Subscribers>()
    private var patterns = OrderedTable<[UInt8], Pattern>()
    private var holdings: [SubscriberID: Holdings] = [:]
    private var patternBytes = 0
    /// The total number of subscriptions of all subscribers.
    package private(set) var count = 0

    package init(limits: Limits = Limits()) {
        self.limits = limits
    }

    /// The bytes charged for a subscription to `name`: its slots in four tables, plus the name.
    package static func cost(of name: [UInt8]) -> Int { 384 + name.count }
}

// MARK: - Subscribing

extension Subscriptions {
    /// Subscribes `id` to a channel or pattern. Returns false if it is already subscribed.
    package mutating func subscribe(
        _ id: SubscriberID, to name: [UInt8], as kind: Kind
    ) throws(Failure) -> Bool {
        guard name.count <= lengthMax(kind) else { throw .nameTooLong }
        guard !contains(id, name, kind) else { return false }
        guard count < limits.subscriptionsMax else { throw .full }
        switch kind {
        case .channel:
            _ = channels.update(name, or: Subscribers()) { $0.insert(id) }
            _ = holdings[id, default: Holdings()].channels.insert(name)
        case .shardChannel:
            _ = shardChannels.update(name, or: Subscribers()) { $0.insert(id) }
            _ = holdings[id, default: Holdings()].shardChannels.insert(name)
        case .pattern:
            try addPattern(name, id)
            _ = holdings[id, default: Holdings()].patterns.insert(name)
        }
        count += 1
        return true
    }

    private func lengthMax(_ kind: Kind) -> Int {
        switch kind {
        case .channel, .shardChannel: limits.channelLengthMax
        case .pattern: limits.patternLengthMax
        }
    }

    private mutating func addPattern(_ name: [UInt8], _ id: SubscriberID) throws(Failure) {
        if !patterns.contains(name) {
            guard patternBytes + name.count <= limits.patternBytesMax else { throw .full }
            patternBytes += name.count
        }
        let textMax = limits.channelLengthMax
        _ = patterns.update(name, or: Pattern(matcher: GlobPattern(name.span, textMax: textMax))) {
            $0.subscribers.insert(id)
        }
    }

    /// Ends a subscription. Returns false if `id` was not subscribed.
    package mutating func unsubscribe(_ id: SubscriberID, from name: [UInt8], as kind: Kind) -> Bool {
        guard contains(id, name, kind) else { return false }
        switch kind {
        case .channel:
            holdings[id]?.channels.remove(name)
            Self.remove(id, from: name, in: &channels)
        case .shardChannel:
            holdings[id]?.shardChannels.remove(name)
            Self.remove(id, from: name, in: &shardChannels)
        case .pattern:
            holdings[id]?.patterns.remove(name)
            let left = patterns.update(name) { pattern in
                pattern.subscribers.remove(id)
                return pattern.subscribers.count
            }
            if left == 0 {
                patterns.remove(name)
                patternBytes -= name.count
            }
        }
        if holdings[id]?.isEmpty == true { holdings[id] = nil }
        count -= 1
        return true
    }

    private static func remove(
        _ id: SubscriberID, from name: [UInt8], in table: inout OrderedTable<[UInt8], Subscribers>
    ) {
        let left = table.update(name) { subscribers in
            subscribers.remove(id)
            return subscribers.count
        }
        if left == 0 { table.remove(name) }
    }

    private func contains(_ id: SubscriberID, _ name: [UInt8], _ kind: Kind) -> Bool {
        switch kind {
        case .channel: holdings[id]?.channels.contains(name) ?? false
        case .pattern: holdings[id]?.patterns.contains(name) ?? false
        case .shardChannel: holdings[id]?.shardChannels.contains(name) ?? false
        }
    }
}

// MARK: - Queries

extension Subscriptions {
    /// The names that `id` has subscribed to, in order.
    package func names(of id: SubscriberID, _ kind: Kind) -> [[UInt8]] {
        switch kind {
        case .channel: holdings[id]?.channels.keys ?? []
        case .pattern: holdings[id]?.patterns.keys ?? []
        case .shardChannel: holdings[id]?.shardChannels.keys ?? []
        }
    }

    /// The number of subscriptions of this kind that `id` has.
    package func count(of id: SubscriberID, _ kind: Kind) -> Int {
        switch kind {
        case .channel: holdings[id]?.channels.count ?? 0
        case .pattern: holdings[id]?.patterns.count ?? 0
        case .shardChannel: holdings[id]?.shardChannels.count ?? 0
        }
    }

    /// The recipients of a message to `channel`. A subscriber gets it once per matching subscription.
    package func audiences(of channel: [UInt8], isSharded: Bool = false) throws(Failure) -> [Audience] {
        if isSharded { return shardChannels[channel].map { [Audience(pattern: nil, subscribers: $0.keys)] } ?? [] }
        var found: [Audience] = []
        if let subscribers = channels[channel] {
            found.append(Audience(pattern: nil, subscribers: subscribers.keys))
        }
        var work = limits.matchWorkMax
        try patterns.visit { name, pattern throws(Failure) in
            var attempt = GlobPattern.Attempt()
            guard let isMatch = pattern.matcher.matches(channel.span, &attempt, work: &work) else { throw .tooMuchWork }
            if isMatch { found.append(Audience(pattern: name, subscribers: pattern.subscribers.keys)) }
        }
        return found
    }

    package var channelCount: Int { channels.count }
    package var patternNames: [[UInt8]] { patterns.keys }
    package var patternCount: Int { patterns.count }

    /// The channels that have a subscriber by name, as opposed to through a pattern.
    package var channelNames: [[UInt8]] { channels.keys }
    package var shardChannelNames: [[UInt8]] { shardChannels.keys }
    package var shardChannelCount: Int { shardChannels.count }

    /// The number of subscribers to `channel` by name, not counting patterns.
    package func subscriberCount(of channel: [UInt8], isSharded: Bool = false) -> Int {
        (isSharded ? shardChannels : channels)[channel]?.count ?? 0
    }
}
