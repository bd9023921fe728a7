import Reactor

/// A limit key as a node describes it, and its text for a terminal.
struct KeyReport: Decodable {
    private struct Numbers: Decodable {
        let concurrency: Int?
        let rate: QueueReport.Rate?
    }

    private struct Override: Decodable {
        let concurrency: Int?
        let rate: QueueReport.Rate?
        let by: String
        let at: String
    }

    private let key: String
    private let concurrency: Int?
    private let rate: QueueReport.Rate?
    private let paused: Bool
    private let fromJobs: Numbers
    private let override: Override?
    private let running: Int
    private let ready: Int
    private let held: Int
    private let moreHeld: Bool?
    private let spent: Int?
    private let longestWait: String?
    private let lastStartAt: String?
    private let heldBy: String?
    private let heldUntil: String?
    private let ordered: Bool?

    static let headings = ["KEY", "RUNNING", "READY", "HELD", "WAIT", "CONCURRENCY", "RATE", "HELD BY"]

    static func path(_ key: String, in queue: String) throws(CommandFailure) -> String {
        // The request would go to the list, or to the queue itself.
        guard !["", ".", ".."].contains(key) else {
            throw CommandFailure(kind: .usage, message: "a key in a URL cannot be empty, . or ..")
        }
        return QueuesCommand.path(queue, "limits/" + NodeClient.percentEncoded(key))
    }

    var cells: [String] {
        [
            Terminal.cut(key, to: 40), "\(running)", "\(ready)", heldText, waitText ?? "-",
            (concurrency.map { "\($0)" } ?? "-") + (override?.concurrency == nil ? "" : "*"),
            (rate?.text ?? "-") + (override?.rate == nil ? "" : "*"), cause ?? "",
        ]
    }

    var details: [[String]] {
        let rows: [(String, String?)] = [
            ("key", Terminal.plain(key)), ("held by", cause),
            ("concurrency", describe(override?.concurrency.map { "\($0)" }, fromJobs.concurrency.map { "\($0)" })),
            ("rate", describe(override?.rate?.text, fromJobs.rate?.text)), ("spent", spent.map { "\($0)" }),
            ("override", override.map { "by \(Terminal.plain($0.by)), at \(Self.shortened($0.at))" }),
            ("running", "\(running)"), ("ready", "\(ready)"), ("held", heldText), ("longest wait", waitText),
            ("last start", lastStartAt.map(Self.shortened)),
        ]
        return rows.compactMap { name, value in value.map { [name, $0] } }
    }

    var notesAfterChange: [String] {
        let hasNoJobs = fromJobs.concurrency == nil && fromJobs.rate == nil
        let isOver = paused ? running > 0 : running > concurrency ?? .max
        let notes = [
            (hasNoJobs, "the key '\(Terminal.plain(key))' has no unfinished job at present"),
            (isOver, "its running jobs go on to their end: \(running)"),
            (
                ordered == true && paused,
                "the queue is ordered: a job of this key that has started keeps its slot, and holds up later jobs"
            ),
        ]
        return notes.filter(\.0).map(\.1)
    }

    private var heldText: String { "\(held)" + (moreHeld == true ? "+" : "") }

    private var waitText: String? {
        longestWait.flatMap { try? DurationText.parse($0.utf8.span) }.map { CountText.age($0.milliseconds) }
    }

    private var cause: String? {
        guard let heldBy else { return ready > 0 ? "workers or the queue" : nil }
        return Terminal.plain(heldBy) + (heldUntil.map { ", until " + Self.shortened($0) } ?? "")
    }

    private func describe(_ overriding: String?, _ own: String?) -> String? {
        guard let overriding else { return own.map { $0 + ", from its jobs" } }
        return overriding + ", overridden" + (own.map { " (its jobs say \($0))" } ?? "")
    }

    /// Without the milliseconds.
    private static func shortened(_ time: String) -> String { Terminal.plain(String(time.prefix(19))) + "Z" }
}

extension QueueReport.Rate {
    fileprivate var text: String { "\(count)/\(Terminal.plain(per))" }
}
