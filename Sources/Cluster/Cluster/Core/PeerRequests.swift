package import Reactor

/// Sends requests to other nodes over the available links. Used on one loop.
package protocol PeerRequests: AnyObject {
    /// Sends a request to `node`. Calls `completion` once, on that loop, with the answer, or with nil if the request
    /// fails or takes more than `time`.
    func ask(_ node: NodeID, _ payload: [UInt8], time: Interval, completion: @escaping ([UInt8]?) -> Void)
}
