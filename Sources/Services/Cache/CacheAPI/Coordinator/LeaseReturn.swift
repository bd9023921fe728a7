import Cluster
import Reactor
import Replication
import Web

/// Gives a refresh lease back to the key's primary if no client has learnt of it, so that the next waiter gets it.
struct LeaseReturn {
    /// The key's path, as the client wrote it.
    let path: [UInt8]
    let partition: PartitionID
    let coordinator: Coordinator

    /// Longer than a stall after which a node is still the primary.
    private static let time = Interval.seconds(3)

    func giveUp(_ token: [UInt8]) { submit("DELETE", "/refresh?unused", header: token, onAnswer: nil) }

    /// Asks for the lease again under the load's name, which takes it over with a new token.
    func giveUp(named name: [UInt8]) {
        submit("GET", "?refresh=1s", header: name) { answer in
            if let token = answer.value(of: "X-Tribe-Refresh") { giveUp(token) }
        }
    }

    private func submit(_ method: String, _ suffix: String, header: [UInt8], onAnswer: ((CapturedAnswer) -> Void)?) {
        var head = Array("\(method) ".utf8) + path
        head += "\(suffix) HTTP/1.1\r\nHost: localhost\r\nX-Tribe-Refresh: ".utf8 + header + "\r\n\r\n".utf8
        guard let work = try? ForwardedExchange(head: head, of: partition, on: coordinator) else { return }
        work.onAnswer = onAnswer
        coordinator.forwarder.submit(partition, isRead: false, time: Self.time, work)
    }
}
