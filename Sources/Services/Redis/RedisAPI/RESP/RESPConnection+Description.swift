import Cluster
import Reactor
import Web

extension ClientSession {
    var isSubscriber: Bool { channelCount + patternCount + shardChannelCount > 0 }
}

extension RESPConnection {
    var ageSeconds: UInt64 {
        connection.loop.now.since(session.connectedAt).wholeSeconds
    }

    /// This connection as a line of CLIENT LIST. Redis fields that do not apply to Tribe are zero.
    var listLine: String {
        let loop = connection.loop
        let session = session
        let table = server.executor.table
        let command = calls.latestRow < 0 ? "NULL" : table.rows[calls.latestRow].name
        let queued = session.transaction.map { "\($0.commands.count)" } ?? "-1"
        let backlog = connection.backlog
        let fields: [(String, String)] = [
            ("id", "\(session.id)"), ("addr", session.address), ("laddr", session.localAddress),
            ("fd", "\(connection.descriptor)"), ("name", Self.text(session.name)),
            ("age", "\(ageSeconds)"),
            ("idle", "\(loop.monotonicNow.since(session.latestAt).wholeSeconds)"), ("flags", flagsText),
            ("db", "\(session.number)"),
            ("sub", "\(session.channelCount)"), ("psub", "\(session.patternCount)"),
            ("ssub", "\(session.shardChannelCount)"), ("multi", queued),
            ("qbuf", "\(input.count)"), ("qbuf-free", "0"), ("argv-mem", "0"),
            ("multi-mem", "\(session.transaction?.byteCount ?? 0)"), ("rbs", "0"), ("rbp", "0"), ("obl", "\(backlog)"),
            ("oll", "0"), ("omem", "\(backlog)"), ("tot-mem", "\(input.count + backlog)"),
            ("events", connection.backlog > 0 ? "rw" : "r"), ("cmd", command), ("user", session.caller.userName),
            ("redir", "-1"),
            ("resp", "\(session.version.rawValue)"), ("lib-name", Self.text(session.libraryName)),
            ("lib-ver", Self.text(session.libraryVersion)),
        ]
        return fields.map { "\($0.0)=\($0.1)" }.joined(separator: " ")
    }

    /// The `flags` field, using Redis' letters.
    private var flagsText: String {
        var flags = ""
        if session.isMonitor { flags += "O" }
        if session.isSubscriber { flags += "P" }
        if session.transaction != nil { flags += "x" }
        if isBlocked { flags += "b" }
        if session.isExemptFromEviction { flags += "e" }
        if session.leavesNoTrace { flags += "T" }
        return flags.isEmpty ? "N" : flags
    }

    private static func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
}

extension RESPLoopServer {
    /// Closes this loop's connections that match `filter`, and returns their number. `caller` gets its reply first.
    func kill(_ filter: ClientFilter, caller: UInt64) -> Int {
        let victims = clients.values.filter(filter.matches)
        for victim in victims {
            if victim.session.id == caller { victim.end() } else { victim.connection.close() }
        }
        return victims.count
    }
}
