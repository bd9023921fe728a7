import Cluster
import JobEngine
import Raft
import Reactor
import TestSupport

/// One connection to each other machine: the one with the lower number dials, and dials again when it ends. `LinkTable`
/// is tried in another plane; here a link only has to say who is at its end, and when it is lost.
struct RaftLinks {
    enum Message {
        case raft(RaftMessage)
        /// The machine of a leader, in one message.
        case snapshot(RaftMachine)
        /// Nil: the snapshot was declined.
        case installed(LogIndex?)
        /// See `ReportExchange`.
        case report(JobReport)
        /// Sent by a `JobProcess`.
        case copy(CopyMessage)
        case coalescedHeartbeat(CoalescedHeartbeat)
        /// Its wall clock, as a heartbeat has it.
        case clock(WallTime)
        /// Sent by a `BootstrapProcess`.
        case question(JobManifestQuestion)
        case answer(JobManifestQuestion, JobManifestAnswer)
        /// A `DurableProcess` asks the log, under a number of its choice.
        case call(UInt64, [UInt8])
        case reply(UInt64, JobAnswer?)
    }

    enum News {
        case up(RaftMember)
        case down(RaftMember, isReset: Bool)
        case message(Message, from: RaftMember)
    }

    private struct Link {
        let machine: Int?
        /// Nil: the peer has not said who it is.
        var peer: RaftMember?
        var bytes: [UInt8] = []
        var heardAt: MonotonicTime
    }

    private let machine: Int
    private let machines: Int
    private let own: RaftMember
    private var links: [SocketID: Link] = [:]
    private var lastSocket: UInt64 = 1
    /// When to dial each higher-numbered machine that has no link.
    private var dialAt: [Int: MonotonicTime]

    private static let redialTime: Interval = 200
    /// A link that says nothing for so long is closed.
    private static let silenceMax: Interval = 4_000

    init(machine: Int, of machines: Int, own: RaftMember, at now: MonotonicTime) {
        (self.machine, self.machines, self.own) = (machine, machines, own)
        dialAt = Dictionary(uniqueKeysWithValues: (machine + 1..<max(machines, machine + 1)).map { ($0, now) })
    }

    /// The data directories that the links have proved.
    var peers: [RaftMember] { links.values.compactMap(\.peer).sorted() }

    var nextWake: MonotonicTime {
        min(dialAt.values.min() ?? .never, links.values.map { $0.heardAt + Self.silenceMax }.min() ?? .never)
    }

    /// Takes the events that concern links, and ignores the rest.
    mutating func handle(
        _ event: ProcessEvent<RaftProcess.Configuration>, at now: MonotonicTime, calls: inout [SystemCall]
    ) -> [News] {
        switch event {
        case .timer: return wake(at: now, calls: &calls)
        case .accepted(let socket), .connected(let socket): opened(socket, at: now, calls: &calls)
        case .dialFailed(let socket, _): return ended(socket, isReset: false, at: now)
        case .received(let socket, let bytes): return received(bytes, from: socket, at: now)
        case .closed(let socket, _): return ended(socket, isReset: true, at: now)
        default: break
        }
        return []
    }

    private mutating func wake(at now: MonotonicTime, calls: inout [SystemCall]) -> [News] {
        for other in dialAt.keys.sorted() where dialAt[other]! <= now {
            dialAt[other] = nil
            lastSocket += 2
            let socket = SocketID(rawValue: lastSocket)
            links[socket] = Link(machine: other, heardAt: now)
            calls.append(.dial(socket, machine: other))
        }
        let silent = links.filter { $0.value.heardAt + Self.silenceMax <= now }.keys.sorted {
            $0.rawValue < $1.rawValue
        }
        for socket in silent { calls.append(.abort(socket)) }
        return silent.flatMap { ended($0, isReset: false, at: now) }
    }

    private mutating func opened(_ socket: SocketID, at now: MonotonicTime, calls: inout [SystemCall]) {
        if links[socket] == nil { links[socket] = Link(machine: nil, heardAt: now) }
        var hello = WireWriter()
        hello.append { $0.append(own) }
        calls.append(.write(socket, hello.bytes))
    }

    private mutating func ended(_ socket: SocketID, isReset: Bool, at now: MonotonicTime) -> [News] {
        guard let link = links.removeValue(forKey: socket) else { return [] }
        if let machine = link.machine { dialAt[machine] = now + Self.redialTime }
        guard let peer = link.peer else { return [] }
        // Another link may have taken its place. What was on this one is lost all the same.
        return [.down(peer, isReset: isReset && !links.values.contains { $0.peer == peer })]
    }

    private mutating func received(_ bytes: [UInt8], from socket: SocketID, at now: MonotonicTime) -> [News] {
        guard var link = links[socket] else { return [] }
        link.heardAt = now
        link.bytes += bytes
        var news: [News] = []
        do throws(WireError) {
            while let payload = try Self.cut(&link.bytes) {
                if let peer = link.peer {
                    news.append(.message(try Self.message(payload), from: peer))
                } else {
                    var reader = WireReader(payload.span)
                    let peer = try reader.raftMember()
                    link.peer = peer
                    news.append(.up(peer))
                }
            }
        } catch {
            preconditionFailure("a message that \(error)")
        }
        links[socket] = link
        return news
    }

    /// The next whole message.
    private static func cut(_ bytes: inout [UInt8]) throws(WireError) -> [UInt8]? {
        guard bytes.count >= 4 else { return nil }
        var reader = WireReader(bytes.span)
        let length = Int(try reader.number(UInt32.self))
        guard reader.remaining >= length else { return nil }
        let payload = try reader.raw(length)
        bytes.removeFirst(4 + length)
        return payload
    }

    // MARK: Messages

    func send(_ message: Message, to peer: RaftMember, calls: inout [SystemCall]) {
        let open = links.filter { $0.value.peer == peer }.keys
        guard let socket = open.max(by: { $0.rawValue < $1.rawValue }) else { return }
        var writer = WireWriter()
        writer.append { writer in
            switch message {
            case .raft(let message):
                writer.append(UInt8(0))
                writer.append(raw: message.bytes)
            case .snapshot(let machine):
                writer.append(UInt8(1))
                writer.append(raw: machine.bytes)
            case .installed(let index):
                writer.append(UInt8(2))
                writer.append(index?.rawValue ?? .max)
            case .copy(let message):
                writer.append(UInt8(3))
                message.write(JobFiles.partition, to: &writer)
            case .question(let question):
                writer.append(UInt8(4))
                writer.append(raw: question.bytes)
            case .answer(let question, let answer):
                writer.append(UInt8(5))
                writer.append { $0.append(raw: question.bytes) }
                writer.append(raw: answer.bytes)
            case .coalescedHeartbeat(let heartbeat):
                writer.append(UInt8(9))
                writer.append(heartbeat.logID)
                writer.append(heartbeat.term.rawValue)
            case .report(let report):
                writer.append(UInt8(10))
                writer.append(sized: { JobHistoryReport(of: report).write(to: &$0) })
                writer.append(raw: report.bytes)
            case .clock(let wall):
                writer.append(UInt8(6))
                writer.append(wall)
            case .call(let number, let bytes):
                writer.append(UInt8(7))
                writer.append(number)
                writer.append(raw: bytes)
            case .reply(let number, let answer):
                writer.append(UInt8(8))
                writer.append(number)
                answer?.write(to: &writer)
            }
        }
        calls.append(.write(socket, writer.bytes))
    }

    private static func message(_ payload: [UInt8]) throws(WireError) -> Message {
        var reader = WireReader(payload.span)
        switch try reader.number(UInt8.self) {
        case 0: return .raft(try RaftMessage(reading: try reader.span(reader.remaining)))
        case 1: return .snapshot(try RaftMachine(reading: &reader))
        case 2:
            let index: UInt64 = try reader.number()
            return .installed(index == .max ? nil : LogIndex(rawValue: index))
        case 3: return .copy(try CopyMessage.all(in: try reader.span(reader.remaining))[0].1)
        case 4: return .question(try JobManifestQuestion(reading: try reader.span(reader.remaining)))
        case 5:
            let length = Int(try reader.number(UInt32.self))
            let question = try JobManifestQuestion(reading: try reader.span(length))
            return .answer(question, try JobManifestAnswer(reading: try reader.span(reader.remaining)))
        case 6: return .clock(try reader.time())
        case 7: return .call(try reader.number(), try reader.raw(reader.remaining))
        case 8:
            let number: UInt64 = try reader.number()
            return .reply(
                number, reader.remaining == 0 ? nil : try JobAnswer(reading: try reader.span(reader.remaining)))
        case 9: return .coalescedHeartbeat(CoalescedHeartbeat(logID: try reader.number(), term: try reader.term()))
        case 10:
            let length = Int(try reader.number(UInt32.self))
            let past = try JobHistoryReport(reading: try reader.span(length))
            var report = try JobReport(reading: try reader.span(reader.remaining))
            past.complete(&report)
            return .report(report)
        default: throw .invalid
        }
    }
}
