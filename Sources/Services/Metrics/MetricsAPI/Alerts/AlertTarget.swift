package import Reactor
import Settings

/// Where messages of alerts go.
package struct AlertTarget: Equatable, Sendable {
    enum Kind: Equatable, Sendable {
        case slack
        /// Anything that takes what Alertmanager sends.
        case webhook
    }

    let kind: Kind
    /// For logs, documents and the registry: the URL is a secret.
    let name: String
    let url: String

    private static let fileBytesMax = 4_096

    /// Changes with the URL, unlike Slack's name.
    var urlHash: String { Self.hash(of: url) }

    private static func hash(of url: String) -> String { String(XXH3.hash(url.utf8.span, seed: 0) >> 40, radix: 16) }

    /// All that the settings name. `slackURL` is that of `alerts.slackWebhookFile`.
    static func all(of settings: AlertSettings, slackURL: String?) -> [AlertTarget] {
        var targets: [AlertTarget] = []
        if let url = settings.slackWebhookURL ?? slackURL {
            targets.append(AlertTarget(kind: .slack, name: "slack", url: url))
        }
        for url in settings.webhookURLs {
            let name = "webhook-" + hash(of: url)
            if !targets.contains(where: { $0.name == name }) {
                targets.append(AlertTarget(kind: .webhook, name: name, url: url))
            }
        }
        return targets
    }

    /// The first line that has text, without blanks. Nil if it is no URL.
    package static func slackURL(inFile path: String) throws(HostFile.Failure) -> String? {
        let text = try HostFile.text(of: path, bytesMax: fileBytesMax).drop(while: \.isWhitespace)
        let line = text.prefix { !$0.isNewline }.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        return SettingForm<String>.isURL(line) ? line : nil
    }

    /// The requests that `message` takes: Slack gets the news of an evaluation together.
    func parts(of message: AlertMessage) -> [AlertMessage] { kind == .slack ? [message] : message.singles }

    /// `message`: one of `parts`.
    func request(_ message: AlertMessage, from sender: AlertMessage.Sender) -> HTTPTransfer.Request {
        var request = HTTPTransfer.Request("POST", url)
        request.alias = name
        request.timeout = Self.answerTime
        request.bodyMax = Self.answerBytesMax
        request.cutsLongBody = true
        // A target that gets a message twice can tell by its id.
        request.headers = [("Content-Type", "application/json"), ("webhook-id", message.id)]
        request.body =
            switch kind {
            case .slack: message.slackPayload(from: sender)
            case .webhook: message.items[0].alertmanagerPayload(from: sender)
            }
        return request
    }

    /// Milliseconds that a target has to answer.
    static let answerTime = 10_000
    static let answerBytesMax = 64 << 10
}

extension AlertQueue.Answer {
    init(_ outcome: HTTPClient.Outcome) {
        guard case .success(let response) = outcome else {
            self = .refused(retryAfter: nil)
            return
        }
        guard !(200..<300).contains(response.status) else {
            self = .taken
            return
        }
        guard response.status >= 500 || [408, 425, 429].contains(response.status) else {
            self = .rejected(blamesMessage: [400, 409, 413, 422].contains(response.status))
            return
        }
        // Dates, the other form of the field, are rare and not worth a parser.
        let seconds = response.header("Retry-After").flatMap { UInt64($0) }
        self = .refused(retryAfter: seconds.map(Interval.seconds))
    }
}

extension HTTPClient.Outcome {
    /// Characters of a target's answer that are shown.
    private static let reasonMax = 200

    /// Describes the failure, quoting the target's response. Nil on success.
    func alertFailure(at url: String) -> String? {
        switch self {
        case .success(let response):
            guard !(200..<300).contains(response.status) else { return nil }
            var words = String(decoding: response.body.prefix(4_096), as: UTF8.self)
            // Error pages quote the URL, which is a secret.
            for part in url.split(whereSeparator: "/?&=@:".contains).dropFirst() where part.count >= 6 {
                words = words.replacing(part, with: "…")
            }
            let line = words.split(whereSeparator: \.isWhitespace).joined(separator: " ").prefix(Self.reasonMax)
            return "status \(response.status)" + (line.isEmpty ? "" : ": \(line)")
        case .failure(let failure): return "\(failure)"
        }
    }
}
