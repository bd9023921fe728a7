import JobEngine
import Reactor
import Web

/// The trace context of the request that enqueued a job: a JSON object of texts, whose names are the tracer's own.
///
/// It arrives in the header `Tribe-Trace`, because the idempotency fingerprint covers the body. It is stored as the
/// job's first tag, so it needs no format of its own. `parent:ID` has to stay the last tag.
struct JobTrace: Sendable {
    static let bytesMax = 1_000
    private static let tagPrefix = "tribe:trace:"

    private let tag: String
    private let members: [(name: String, value: String)]

    /// Returns nil for anything but a non-empty object of texts in printable ASCII.
    init?(_ text: Span<UInt8>) {
        guard text.count <= Self.bytesMax else { return nil }
        let bytes = Array(span: text)
        guard bytes.allSatisfy({ (0x20...0x7E).contains($0) }), let document = try? JSONDocument(bytes),
            var found = document.root.members
        else { return nil }
        var members: [(name: String, value: String)] = []
        while let member = found.next() {
            guard let name = member.name.string, let value = member.value.string else { return nil }
            members.append((name, value))
        }
        guard !members.isEmpty else { return nil }
        self.members = members
        tag = Self.tagPrefix + String(decoding: bytes, as: UTF8.self)
    }

    /// Returns nil without a valid header: tracing never fails an enqueue.
    init?(of head: HTTPRequestHead) {
        guard let text = head[.tribeTrace] else { return nil }
        self.init(text)
    }

    /// Separates a job's trace from the tags that users see. A user's own tag with the prefix stays, unless it parses.
    static func split(_ tags: [String]) -> (trace: JobTrace?, tags: [String]) {
        guard let first = tags.first, first.utf8.starts(with: tagPrefix.utf8),
            let trace = JobTrace(first.utf8.span.extracting(tagPrefix.utf8.count...))
        else { return (nil, tags) }
        return (trace, Array(tags.dropFirst()))
    }

    /// Adds the trace to a job and its follow-ups. One that has no room stays untraced, since a tag too many would make
    /// the log's entry unreadable.
    func attach(to job: inout NewJob, as place: JobBody.Place) {
        if job.tags.count < place.tagsMax { job.tags.insert(tag, at: 0) }
        guard var plan = job.plan, !plan.followUps.isEmpty else { return }
        for index in plan.followUps.indices { attach(to: &plan.followUps[index].job, as: .followUp) }
        if plan.bytes.count <= JobLimits.planBytesMax { job.plan = plan }
    }

    func attach(to bodies: inout [JobBody], as place: JobBody.Place) {
        for index in bodies.indices { attach(to: &bodies[index].job, as: place) }
    }

    /// Encodes each member again, because a user may have written the tag.
    func write(to json: inout JSONWriter) {
        json.object("trace") { json in for member in members { json.member(member.name, member.value) } }
    }
}

extension Operation.Parameter {
    static let trace = header(
        "Tribe-Trace", .string,
        "A trace context for the jobs' handlers: a JSON object of texts, in up to 1,000 bytes of printable ASCII. "
            + "Any other value is ignored.")
}

extension Schema.Member {
    static let trace = optional("trace", .dictionary(of: .string), "The Tribe-Trace of the request that enqueued it.")
}
