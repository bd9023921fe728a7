/// A message to another node that the core passes on without reading, such as replication data, partition records, or
/// forwarded requests and their results.
package struct PeerMessage: Hashable, Sendable {
    package let type: FrameType
    package let payload: [UInt8]
    package let to: NodeID
    /// A message for the bulk link uses the control link while bulk is down.
    package let kind: LinkKind
    /// Decides what happens to the message if the peer reads too slowly.
    let frameClass: FrameClass

    /// - Parameters:
    ///   - payload: at most `bytesMax` of its type.
    ///   - isAskedForAgain: the message is requested again if it is lost, so dropping it need not close the link.
    package init(
        _ type: FrameType, _ payload: [UInt8], to id: NodeID, over kind: LinkKind = .control,
        isAskedForAgain: Bool = false
    ) {
        precondition(payload.count <= Self.bytesMax(type), "\(payload.count) bytes in a message of \(type)")
        self.type = type
        self.payload = payload
        self.kind = kind
        frameClass = isAskedForAgain ? .transfer : Self.frameClass(of: type)
        to = id
    }

    package static func bytesMax(_ type: FrameType) -> Int {
        type.mayBeCut ? Frame.messageMax : LinkKind.control.payloadMax
    }

    /// Only the replication stream cannot tolerate a gap. Requests are retried elsewhere, records are compared
    /// periodically, and a query about them times out.
    private static func frameClass(of type: FrameType) -> FrameClass {
        switch type {
        case .replication: .replication
        case .exchange, .jobs, .records, .state, .tags: .request
        case .publish: .publish
        case .hello, .goodbye, .ping, .pong, .membership, .request, .response, .cancel:
            preconditionFailure("\(type) is no message of this kind")
        }
    }
}
