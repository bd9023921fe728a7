import Reactor

/// The payload that the machine gives a follow-up: `{"payload":OWN,"parent":{"id":"ID","state":"…`. Only these bytes
/// tell it from a child of the same parent, so an edit keeps all but `OWN`.
package struct FollowUpPayload {
    /// The bytes after `OWN`.
    private let rest: ArraySlice<UInt8>

    private static let start = Array(#"{"payload":"#.utf8)

    package static func isOne(_ payload: [UInt8], of parent: JobID) -> Bool {
        payload.starts(with: start) && payload.contains(mark(of: parent).utf8)
    }

    private static func mark(of parent: JobID) -> String { #","parent":{"id":"\#(parent)","state":""# }

    /// Nil if the job is no follow-up.
    package init?(_ payload: [UInt8], tags: [String]) {
        guard let parent = tags.last.flatMap(JobID.init(parentTag:)), Self.isOne(payload, of: parent),
            let document = try? JSONDocument(payload, limits: .payloads),
            let own = document.root.member("payload")?.sourceText,
            payload.starts(with: Self.start + own.utf8 + Self.mark(of: parent).utf8)
        else { return nil }
        rest = payload.dropFirst(Self.start.count + own.utf8.count)
    }

    func replacingOwn(with json: [UInt8]) -> [UInt8] { Self.start + json + rest }
}
