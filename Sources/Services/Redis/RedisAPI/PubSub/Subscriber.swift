import CacheEngine

/// A receiver of messages on this loop, such as a Redis connection or an HTTP event stream.
///
/// It must call `PubSubHub.leave` when it ends. Its output goes through a `PushOutput`, which limits unread bytes. All
/// calls come on its loop.
protocol Subscriber: AnyObject {
    /// From `RedisService.makeClientID`.
    var subscriberID: SubscriberID { get }
    /// Delivers a message for a subscribed channel or `pattern`. The subscriber may end during this call.
    func deliver(_ message: PublishedMessage, pattern: [UInt8]?)
}

/// A client on this loop that is shown every command (MONITOR).
protocol CommandMonitor: AnyObject {
    /// From `RedisService.makeClientID`.
    var subscriberID: SubscriberID { get }
    /// Shows a command as a line of text without a terminator. The monitor may end during this call.
    func sendMonitorLine(_ line: [UInt8])
    /// Disconnects the monitor, because its loop has fallen behind.
    func drop()
}
