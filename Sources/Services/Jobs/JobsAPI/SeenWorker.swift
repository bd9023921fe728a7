import Reactor
import Web

/// The job types of one queue that workers have asked for.
enum AskedTypes: Equatable, Sendable {
    case all
    case only(Set<String>)

    /// As in a lease request, an empty list means all.
    init(_ types: [String]) { self = types.isEmpty ? .all : .only(Set(types)) }

    func union(_ other: AskedTypes) -> AskedTypes {
        guard case .only(let own) = self, case .only(let others) = other else { return .all }
        return .only(own.union(others))
    }
}

/// One process that has asked a node for jobs, through any number of connections.
struct SeenWorker: Sendable {
    struct Name: Hashable {
        let text: String
        let host: String
    }

    let name: Name
    /// That of its latest connection.
    var address: String
    var jobs: Int
    var seenAt: WallTime
    /// In the order in which it first asked for them.
    private(set) var queues: [String] = []
    private(set) var types: [String: AskedTypes] = [:]

    mutating func add(_ asked: AskedTypes, of queue: String) {
        if types[queue] == nil { queues.append(queue) }
        types[queue] = types[queue]?.union(asked) ?? asked
    }

    /// Joins what several loops have seen of the same workers. The one that was seen last comes first.
    static func merged(_ all: [SeenWorker]) -> [SeenWorker] {
        func isLater(_ left: SeenWorker, _ right: SeenWorker) -> Bool {
            (left.seenAt, right.name.text) > (right.seenAt, left.name.text)
        }
        let pairs = all.sorted(by: isLater).map { ($0.name, $0) }
        let byName = Dictionary(pairs) { latest, earlier in
            var worker = latest
            worker.jobs += earlier.jobs
            for queue in earlier.queues { worker.add(earlier.types[queue] ?? .all, of: queue) }
            return worker
        }
        return byName.values.sorted(by: isLater)
    }

    func json(node: String) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.member("name", name.text)
            json.member("address", address)
            json.member("node", node)
            json.member("queues", texts: queues)
            json.object("types") { json in
                for queue in queues {
                    if case .only(let asked) = types[queue] { json.member(queue, texts: asked.sorted()) }
                }
            }
            json.member("jobs", jobs)
            json.member("seenAt", time: seenAt)
        }
        return json.bytes
    }
}
