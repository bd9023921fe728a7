import Cluster
import Foundation
import Raft
import Simulator

/// Plays a file of Tests/Transcripts/raft: what happens to a group, and what becomes of it. README.md there has the
/// commands.
struct RaftPlayer {
    private var bench = RaftBench(settings: Self.settings)
    /// Members that have not begun: what is on their disks.
    private var disks: [(name: String, terms: [Term], term: Term)] = []

    /// Each message carries one entry, so that a figure can stop between any two.
    private static var settings: RaftSettings {
        var settings = RaftSettings()
        settings.messageMax = 1
        return settings
    }

    static func url(_ name: String) -> URL {
        URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../../Transcripts/raft/\(name).txt")
    }

    /// The file with the answers that its commands get now.
    mutating func play(_ text: String) -> String {
        var played: [Substring] = []
        for line in text.split(separator: "\n", omittingEmptySubsequences: false) where !line.hasPrefix("<") {
            played.append(line)
            guard line.hasPrefix(">") else { continue }
            let words = line.dropFirst().split(separator: " ").map(String.init)
            played += run(words[0], Array(words.dropFirst())).map { "< \($0)" }
        }
        return played.joined(separator: "\n")
    }

    private mutating func run(_ command: String, _ words: [String]) -> [String] {
        switch command {
        case "log":
            let terms = words.dropFirst().map { Term(rawValue: UInt64($0)!) }
            disks.append((words[0], terms, terms.last ?? .zero))
        case "term":
            for index in disks.indices where disks[index].name == words[0] {
                disks[index].term = Term(rawValue: UInt64(words[1])!)
            }
        case "begin": begin()
        case "elect": return elect(words[0], by: Array(words.dropFirst(2)))
        case "propose": return ["\(bench.propose(words[1], to: words[0]))"]
        case "replicate": replicate(words[0], to: words[1], upTo: words.count > 2 ? UInt64(words[2]) : nil)
        case "settle": settle()
        case "crash": for name in words { bench.crash(name) }
        case "start": for name in words { bench.start(name) }
        case "show": return bench.members.map(show)
        default: return ["no such command"]
        }
        return []
    }

    private mutating func begin() {
        let group = RaftMembers(voters: disks.map { RaftBench.member($0.name) })
        for disk in disks {
            var store = RaftStore(RaftMachine(members: group))
            var write = RaftWrite(number: 1, committed: .zero)
            write.hardState = RaftHardState(term: disk.term)
            write.entries = disk.terms.enumerated().map { offset, term in
                RaftEntry(index: LogIndex(rawValue: UInt64(offset + 1)), term: term, .command([]))
            }
            _ = store.perform(write)
            bench.add(RaftBench.member(disk.name), store)
        }
    }

    /// Only messages between the candidate and `voters` arrive. Answers to PreVotes aren't shown: the paper has none.
    private mutating func elect(_ name: String, by voters: [String]) -> [String] {
        var votes: [String] = []
        // It may have to learn of a later term first.
        for _ in 0..<5 where bench[name].core?.role != .leader {
            bench.wire = []
            bench.timeOut(name)
            while bench[name].core?.role != .leader,
                let index = bench.wire.firstIndex(where: { isBetween($0, name, voters) })
            {
                let letter = bench.wire[index]
                if case .requestVoteResponse(let vote) = letter.message.body, !vote.isPreVote {
                    votes.append("\(letter.from): \(letter.message.text)")
                }
                bench.deliver(at: index)
            }
        }
        return votes
    }

    private func isBetween(_ letter: RaftBench.Letter, _ name: String, _ others: [String]) -> Bool {
        let (from, to) = (letter.from.id.text, letter.to.id.text)
        return from == name && others.contains(to) || to == name && others.contains(from)
    }

    private mutating func replicate(_ leader: String, to follower: String, upTo last: UInt64?) {
        bench.wire = []
        bench.timeOut(leader)
        while let index = bench.wire.firstIndex(where: { isBetween($0, leader, [follower]) }) {
            let isThere = last.map { bench[follower].store.last.index.rawValue >= $0 } ?? false
            if isThere, bench.wire[index].from.id.text == leader {
                bench.wire.remove(at: index)
            } else {
                bench.deliver(at: index)
            }
        }
    }

    /// All messages arrive, and the leader's next heartbeats.
    private mutating func settle() {
        bench.deliver()
        bench.run(300)
    }

    private func show(_ member: RaftBench.Member) -> String {
        let entries = member.store.entries.map { "\($0.term)" }.joined(separator: " ")
        guard let core = member.core else { return "\(member.identity)  down       \(entries)" }
        let role = "\(core.role)".padding(toLength: 9, withPad: " ", startingAt: 0)
        return "\(member.identity)  \(role)  \(entries)  (term \(core.hardState.term), committed \(core.committed))"
    }
}
