import Reactor

/// A queue as a node describes it.
struct QueueReport: Decodable {
    struct Counts: Decodable {
        let scheduled: Int
        let ready: Int
        let held: Int
        let leased: Int
        let retrying: Int
        let completed: Int
        let dead: Int
    }

    struct Rate: Decodable {
        let count: Int
        let per: String
    }

    struct Push: Decodable {
        /// Nil if each job has a URL of its own.
        let origin: String?
    }

    let name: String
    let paused: Bool
    let counts: Counts
    let concurrency: Int?
    let rate: Rate?
    let ordered: Bool?
    let breaker: String?
    /// Not in lists.
    let breakerState: String?
    let push: Push?
    /// False if every held job waits for a paused key or behind its sequence. Nil if that is not known.
    let unpausedHeld: Bool?
    private let oldestAge: String?

    /// How long the oldest ready job has waited.
    var ageMilliseconds: Int64? { oldestAge.flatMap { try? DurationText.parse($0.utf8.span) }?.milliseconds }
}
