import Cluster
package import Raft

extension RaftMessage {
    /// One line for transcripts and stories.
    package var text: String {
        let text =
            switch body {
            case .requestVote(let request): "\(request.purpose)? my log ends at \(request.last)"
            case .requestVoteResponse(let vote):
                "\(vote.isPreVote ? "pre-vote" : "vote") \(vote.isGranted ? "granted" : "refused")"
            case .appendEntries(let append): append.text
            case .appendEntriesResponse(let appended): appended.text
            case .timeoutNow: "lead now"
            }
        return "term \(term): \(text)"
    }
}

extension AppendEntries {
    fileprivate var text: String {
        let entries = entries.isEmpty ? "nothing" : entries.map(\.text).joined(separator: " ")
        return "append \(entries) after \(previous), committed \(committed)"
    }
}

extension AppendEntriesResponse {
    fileprivate var text: String {
        switch outcome {
        case .accepted(let index): "matches up to \(index)"
        case .rejected(let candidate, let last): "differs, perhaps after \(candidate), ends at \(last)"
        }
    }
}

extension RaftEntry {
    /// Index, term and content.
    package var text: String {
        switch content {
        case .none: "\(position)"
        case .command(let bytes): "\(position):\(String(decoding: bytes, as: UTF8.self))"
        case .members(let members): "\(position):\(members.text)"
        }
    }
}

extension RaftMembers {
    package var text: String {
        let voters = voters.map(\.id.text).joined(separator: ",")
        return learners.isEmpty ? voters : voters + "+" + learners.map(\.id.text).joined(separator: ",")
    }
}
