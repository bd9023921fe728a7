package import Cluster

//     message                log 8 | term 8 | kind 1 | body
//     requestVote            purpose 1 | index 8 | term 8
//     requestVoteResponse    pre-vote 1 | granted 1
//     appendEntries          number 8 | previous 8 + 8 | committed 8 | released 8 | count 4 | entries
//     entry                  term 8 | kind 1 | length 4 | bytes
//     appendEntriesResponse  number 8 | accepted 1 | index 8, or: index 8 | term 8 | last 8
//
// Numbers are little-endian. A message must end where its body ends.
extension RaftMessage {
    private enum Kind: UInt8 {
        case requestVote = 1
        case requestVoteResponse = 2
        case appendEntries = 3
        case appendEntriesResponse = 4
        case timeoutNow = 5
    }

    /// Entries of one message, whatever their size.
    package static let entriesMax = 4_096

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: size)
        write(to: &writer)
        return writer.bytes
    }

    package func write(to writer: inout WireWriter) {
        writer.append(logID)
        writer.append(term.rawValue)
        switch body {
        case .requestVote(let request):
            writer.append(Kind.requestVote.rawValue)
            writer.append(request.purpose.rawValue)
            writer.append(request.last)
        case .requestVoteResponse(let vote):
            writer.append(Kind.requestVoteResponse.rawValue)
            writer.append(vote.isPreVote)
            writer.append(vote.isGranted)
        case .appendEntries(let append):
            writer.append(Kind.appendEntries.rawValue)
            writer.append(append)
        case .appendEntriesResponse(let appended):
            writer.append(Kind.appendEntriesResponse.rawValue)
            writer.append(appended)
        case .timeoutNow: writer.append(Kind.timeoutNow.rawValue)
        }
    }

    /// About how many bytes it takes.
    package var size: Int {
        if case .appendEntries(let append) = body { append.entries.reduce(80) { $0 + $1.size } } else { 80 }
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        logID = try reader.number()
        term = try reader.term()
        switch try reader.word(Kind.self) {
        case .requestVote: body = .requestVote(RequestVote(try reader.word(), last: try reader.logPosition()))
        case .requestVoteResponse:
            body = .requestVoteResponse(RequestVoteResponse(isPreVote: try reader.flag(), isGranted: try reader.flag()))
        case .appendEntries:
            let append = try reader.raftAppend()
            // No leader has entries of a later term than its own.
            guard (append.entries.last?.term ?? append.previous.term) <= term else { throw .invalid }
            body = .appendEntries(append)
        case .appendEntriesResponse: body = .appendEntriesResponse(try reader.raftAppended())
        case .timeoutNow: body = .timeoutNow
        }
        try reader.finish()
    }
}

extension WireWriter {
    package mutating func append(_ position: LogPosition) {
        append(position.index.rawValue)
        append(position.term.rawValue)
    }

    fileprivate mutating func append(_ append: AppendEntries) {
        appendNumbers {
            $0.append(append.number)
            $0.append(append.previous.index.rawValue)
            $0.append(append.previous.term.rawValue)
            $0.append(append.committed.rawValue)
            $0.append(append.released.rawValue)
            $0.append(UInt32(append.entries.count))
        }
        for entry in append.entries {
            self.append(entry.term.rawValue)
            self.append(entry.content.kind.rawValue)
            self.append { $0.append(raw: entry.content.bytes) }
        }
    }

    fileprivate mutating func append(_ appended: AppendEntriesResponse) {
        append(appended.number)
        switch appended.outcome {
        case .accepted(let index):
            append(true)
            append(index.rawValue)
        case .rejected(let candidate, let last):
            append(false)
            append(candidate)
            append(last.rawValue)
        }
    }
}

extension WireReader {
    package mutating func logIndex() throws(WireError) -> LogIndex { LogIndex(rawValue: try counter()) }

    package mutating func term() throws(WireError) -> Term { Term(rawValue: try counter()) }

    package mutating func logPosition() throws(WireError) -> LogPosition {
        LogPosition(index: try logIndex(), term: try term())
    }

    private mutating func counter() throws(WireError) -> UInt64 {
        let number: UInt64 = try number()
        // No log gets there, and arithmetic stays clear of the end.
        guard number < 1 << 62 else { throw .invalid }
        return number
    }

    fileprivate mutating func raftAppend() throws(WireError) -> AppendEntries {
        let number: UInt64 = try number()
        let previous = try logPosition()
        let committed = try logIndex()
        let released = try logIndex()
        let count = Int(try self.number(UInt32.self))
        guard count <= RaftMessage.entriesMax else { throw .tooLong }
        var entries: [RaftEntry] = []
        entries.reserveCapacity(count)
        var last = previous
        for _ in 0..<count {
            let term = Term(rawValue: try self.number())
            guard term >= last.term else { throw .invalid }
            let kind: RaftContent.Kind = try word()
            let length = Int(try self.number(UInt32.self))
            let content = try RaftContent(kind, reading: try raw(length))
            entries.append(RaftEntry(index: last.index.next, term: term, content))
            last = entries[entries.count - 1].position
        }
        return AppendEntries(
            number: number, previous: previous, entries: entries, committed: committed, released: released)
    }

    fileprivate mutating func raftAppended() throws(WireError) -> AppendEntriesResponse {
        let number: UInt64 = try number()
        guard try flag() else {
            return AppendEntriesResponse(number: number, .rejected(candidate: try logPosition(), last: try logIndex()))
        }
        return AppendEntriesResponse(number: number, .accepted(try logIndex()))
    }
}
