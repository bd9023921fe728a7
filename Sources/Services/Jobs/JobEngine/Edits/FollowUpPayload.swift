import Reactor

/// The payload that the machine gives a follow-up: `{"payload":OWN,"parent":{"id":"ID","state":"…`. Only these bytes
/// tell it from a child of the same parent, so an edit keeps all but `OWN`.
package struct FollowUpPayload {
    private let parent: JobID
    /// What follows `OWN`.
    private let rest: ArraySlice<UInt8>

    private static let start = Array(#"{"payload":"#.utf8)

    package static func isOne(_ payload: [UInt8], of parent: JobID) -> Bool {
        payload.starts(with: start) && payload.contains(#","parent":{"id":"\#(parent)","state":""#.utf8)
    }

    /// Nil if the job is no follow-up.
    init?(_ payload: [UInt8], of job: JobRow) {
        guard !job.extras.contains(.child), let parent = job.head.tags.last.flatMap(JobID.init(parentTag:)),
            Self.isOne(payload, of: parent), let own = Self.own(in: payload, parent: parent)
        else { return nil }
        self.parent = parent
        rest = payload.dropFirst(Self.start.count + own.count)
    }

    /// - Parameter json: the new `OWN`, or a whole payload around it, as an operator who has read the job will send.
    func replacingOwn(with json: [UInt8]) -> [UInt8] {
        Self.start + (Self.own(in: json, parent: parent) ?? json) + rest
    }

    private static func own(in json: [UInt8], parent: JobID) -> [UInt8]? {
        guard let document = try? JSONDocument(json, limits: .payloads),
            document.root.member("parent")?.member("id")?.string == parent.description
        else { return nil }
        return (document.root.member("payload")?.sourceText).map { Array($0.utf8) }
    }
}
