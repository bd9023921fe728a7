import Glibc
import Reactor

/// The words of one Redis command.
typealias Words = [[UInt8]]

/// A command from words of text and of bytes.
func words(_ name: String, _ rest: any RedisWord...) -> Words {
    var words = Words()
    words.reserveCapacity(rest.count + 2)
    for part in name.word.split(separator: UInt8(ascii: " ")) { words.append(Array(part)) }
    for part in rest { words.append(part.word) }
    return words
}

protocol RedisWord { var word: [UInt8] { get } }
extension String: RedisWord { var word: [UInt8] { Array(utf8) } }
extension Int: RedisWord { var word: [UInt8] { Array(String(self).utf8) } }
extension [UInt8]: RedisWord { var word: [UInt8] { self } }

/// The source or the target of an import: a connection that has logged in and selected its database.
struct ImportServer {
    /// "the source" or "the target".
    let role: String
    let url: RedisURL
    private let client: RedisClient

    private static let keysPerScan = 500
    /// Milliseconds at a rate limit.
    private static let pauses = 20...1_000

    var database: Int { url.database ?? 0 }

    /// `trusted`: a PEM file to use instead of the system's certificates. `timeout` is in milliseconds.
    init(_ role: String, _ url: RedisURL, trusted: String?, loop: EventLoop, timeout: Int) throws(CommandFailure) {
        self.role = role
        self.url = url
        do {
            var tls: TLSContext?
            if !url.checksCertificate {
                HostProcess.writeToStandardError("warning: the certificate of \(role) \(url) is not checked\n")
                tls = .uncheckedClient(minVersion: .tls12)
            } else if url.usesTLS {
                tls = try .client(trusting: trusted, minVersion: .tls12)
            }
            client = try RedisClient(
                loop: loop, addresses: SocketAddress.resolve(url.address),
                tls: tls, name: url.host,
                silenceMax: .milliseconds(UInt64(timeout)))
        } catch {
            throw CommandFailure(kind: error is TLSError ? .usage : .unreachable, message: "\(role) \(url): \(error)")
        }
        // PING finds a wrong port or scheme before the password is sent to it.
        _ = try ask(words("PING"))
        if let password = url.password { try logIn(password) }
        // A token may start its connections in another database. A server that has only one may refuse SELECT.
        _ = database == 0 ? try ask(words("SELECT", 0)) : try require(words("SELECT", database))
    }

    /// Quotes neither the reply nor the failure, since an error about an unknown command repeats the arguments.
    private func logIn(_ password: [UInt8]) throws(CommandFailure) {
        let command = words("AUTH") + (url.user.map { [$0] } ?? []) + [password]
        guard (try? client.send([command])) != [.status("OK")] else { return }
        throw CommandFailure(kind: .forbidden, message: "\(role) \(url) did not accept the password")
    }

    func send(_ commands: [Words]) throws(CommandFailure) -> [RedisReply] {
        do {
            return try client.send(commands)
        } catch {
            throw CommandFailure(kind: .unreachable, message: Terminal.plain("\(role) \(url): \(error)"))
        }
    }

    /// Like `send`, but waits at the rate limit of a Tribe token. Repeats change the order, so this is for reads.
    /// `time` is when the reply came, in monotonic milliseconds.
    func read(_ commands: [Words]) throws(CommandFailure) -> [(reply: RedisReply, time: Int)] {
        var answers = [(reply: RedisReply, time: Int)](repeating: (.null, 0), count: commands.count)
        var open = Array(commands.indices)
        var window = commands.count
        while !open.isEmpty {
            let sent = Array(open.prefix(window))
            let replies = try send(sent.map { commands[$0] })
            let now = HostProcess.monotonicMilliseconds
            for (index, reply) in zip(sent, replies) { answers[index] = (reply, now) }
            let refused = sent.filter { answers[$0].reply.rateLimitWait != nil }
            open = refused + open.dropFirst(sent.count)
            window = 2 * (sent.count - refused.count) + 1
            guard let wait = replies.lazy.compactMap(\.rateLimitWait).first else { continue }
            usleep(UInt32(min(max(wait, Self.pauses.lowerBound), Self.pauses.upperBound)) * 1_000)
        }
        return answers
    }

    func ask(_ command: Words) throws(CommandFailure) -> RedisReply { try read([command])[0].reply }

    /// The reply to a command without which the import cannot go on.
    func require(_ command: Words) throws(CommandFailure) -> RedisReply {
        let reply = try ask(command)
        guard let error = reply.errorText else { return reply }
        let name = String(decoding: command[0], as: UTF8.self)
        throw CommandFailure(
            kind: error.hasPrefix("NOAUTH") || error.hasPrefix("NOPERM") ? .forbidden : .negative,
            message: Terminal.plain("\(role) \(url) refused \(name): \(error)"))
    }

    /// Passes all keys to `body`, a page at a time. Only different pages can repeat a key.
    func scan(_ body: ([[UInt8]]) throws(CommandFailure) -> Void) throws(CommandFailure) {
        var cursor: [UInt8]? = "0".word
        while let position = cursor {
            guard let page = try require(words("SCAN", position, "COUNT", Self.keysPerScan)).scanResult else {
                throw CommandFailure(kind: .negative, message: "\(role)'s reply to SCAN was unexpected")
            }
            cursor = page.cursor
            try body(Array(Set(page.found)))
        }
    }

    func keyCount() throws(CommandFailure) -> Int { try require(words("DBSIZE")).number ?? 0 }

    /// The fields of INFO, or none if the server withholds them.
    func information() throws(CommandFailure) -> [String: String] { try ask(words("INFO")).informationFields }
}

extension RedisReply {
    var errorText: String? { if case .error(let text) = self { text } else { nil } }
    var number: Int? { if case .integer(let number) = self { Int(number) } else { nil } }
    var items: [RedisReply]? { if case .array(let items) = self { items } else { nil } }

    /// The milliseconds that Tribe asks to wait when a token's rate is used up.
    var rateLimitWait: Int? {
        guard let text = errorText, text.hasPrefix("ERR the rate limit of this token") else { return nil }
        return Int(text.filter(\.isNumber))
    }

    var word: [UInt8]? {
        switch self {
        case .bytes(let bytes): bytes
        case .status(let text): text.word
        case .integer(let number): Int(number).word
        case .error, .null, .array: nil
        }
    }

    var text: String? { word.map { String(decoding: $0, as: UTF8.self) } }

    /// Nil unless this is an array of strings and numbers.
    var allWords: Words? {
        guard let items else { return nil }
        let words = items.compactMap(\.word)
        return words.count == items.count ? words : nil
    }

    /// The value behind `name` in an array of names and values.
    subscript(name: String) -> RedisReply? {
        guard let items else { return nil }
        return stride(from: 0, to: items.count - 1, by: 2).first { items[$0].text == name }.map { items[$0 + 1] }
    }

    var informationFields: [String: String] {
        let lines = (text ?? "").split(whereSeparator: \.isNewline).map { $0.split(separator: ":", maxSplits: 1) }
        return Dictionary(lines.filter { $0.count == 2 }.map { (String($0[0]), String($0[1])) }) { first, _ in first }
    }
}
