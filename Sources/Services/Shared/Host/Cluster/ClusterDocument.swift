import Cluster
package import Reactor
package import Replication
import Settings

/// The JSON description of the cluster for clients.
package struct ClusterDocument {
    private let view: ClusterView
    private var snapshot: ClusterSnapshot { view.snapshot }

    package init(_ view: ClusterView) {
        self.view = view
    }

    /// `{"members":[…],"generation":1,"epoch":1,…}`
    package func writeMembers(to json: inout JSONWriter) {
        json.object { json in
            json.array("members") { json in
                for member in snapshot.members { write(member, to: &json) }
            }
            json.member("generation", snapshot.roster.generation)
            json.member("rosterHash", snapshot.roster.hashText)
            json.key("epoch")
            json.integer(snapshot.placement.epoch)
            json.object("conditions") { json in
                for (condition, text) in snapshot.conditions { json.member(condition.rawValue, text) }
            }
        }
    }

    package var membersText: String {
        var json = JSONWriter()
        writeMembers(to: &json)
        return String(decoding: json.bytes, as: UTF8.self)
    }

    private func write(_ member: Member, to json: inout JSONWriter) {
        let addresses = view.addresses(of: member.id)
        json.object { json in
            json.member("id", member.id.text)
            json.member("state", member.state.word)
            json.member("uid", orNull: member.identity?.uid.text)
            json.member("version", orNull: member.id == snapshot.own.id ? TribeVersion.text : view.versions[member.id])
            json.member("http", addresses.http)
            json.member("resp", addresses.resp)
            json.member("zone", orNull: snapshot.roster[member.id]?.zone)
            // Written as a string, because JSON parsers may round a number this large.
            json.member("incarnation", String(member.incarnation.rawValue, radix: 16))
        }
    }

    /// Writes all partitions: `{"partitions":[{"id":0,"primary":"n1","copies":["n1","n2"],…}]}`. `states` is nil if
    /// this node is alone and holds everything.
    package func writePartitions(_ states: PartitionStates?, jobs: [UInt8]? = nil, to json: inout JSONWriter) {
        json.object { json in
            json.array("partitions") { json in
                for partition in PartitionID.all {
                    write(partition, states?[partition] ?? singleNodeState(partition), to: &json)
                }
            }
            json.key("epoch")
            json.integer(snapshot.placement.epoch)
            guard let jobs else { return }
            json.key("jobs")
            json.raw(jobs.span)
        }
    }

    private func singleNodeState(_ partition: PartitionID) -> PartitionState {
        let own = [snapshot.own.id]
        return PartitionState(primary: own[0], primaryEpoch: PrimaryEpoch.none.next, complete: own, owners: own)
    }

    private func write(_ partition: PartitionID, _ state: PartitionState, to json: inout JSONWriter) {
        json.object { json in
            json.member("id", Int(partition.rawValue))
            json.member("primary", orNull: state.primary?.text)
            json.array("copies") { json in for id in state.copies { json.string(id.text) } }
            json.array("complete") { json in for id in state.complete { json.string(id.text) } }
            json.key("reign")
            json.integer(state.primaryEpoch.rawValue)
            json.member("moving", state.isMoving)
        }
    }
}

extension ClusterEventLog.Entry {
    /// A member that changed.
    init(number: UInt64, _ event: MemberEvent, time: WallTime) {
        self.init(number: number, name: "member") { json in
            json.member("id", event.id.text)
            json.member("state", event.state.word)
            json.member("previous", event.previous.word)
            json.member("cause", event.cause.rawValue)
            json.member("uid", orNull: event.identity?.uid.text)
            json.member("incarnation", String(event.incarnation.rawValue, radix: 16))
            json.member("time", Timestamp(time).rfc3339.text)
        }
    }

    /// A roster that is in force.
    init(number: UInt64, _ roster: Roster, time: WallTime) {
        self.init(number: number, name: "roster") { json in
            json.member("generation", roster.generation)
            json.member("rosterHash", roster.hashText)
            json.array("nodes") { json in for node in roster.nodes { json.string(node.id.text) } }
            json.member("time", Timestamp(time).rfc3339.text)
        }
    }

    /// A condition has begun or its text has changed. `text` is nil if it has ended.
    init(number: UInt64, _ condition: ClusterCondition, text: String?, time: WallTime) {
        self.init(number: number, name: "condition") { json in
            json.member("name", condition.rawValue)
            json.member("detail", orNull: text)
            json.member("time", Timestamp(time).rfc3339.text)
        }
    }

    /// The progress of a partition migration.
    init(number: UInt64, _ progress: MigrationProgress.News, time: WallTime) {
        self.init(number: number, name: "migration") { json in
            json.member("stage", progress.stage.rawValue)
            json.member("moving", progress.left)
            json.member("time", Timestamp(time).rfc3339.text)
        }
    }

    private init(number: UInt64, name: String, _ members: (inout JSONWriter) -> Void) {
        var json = JSONWriter()
        json.object(members)
        self.init(number: number, name: name, data: String(decoding: json.bytes, as: UTF8.self))
    }
}

extension Roster {
    /// 16 hexadecimal digits.
    var hashText: String { Hex.padded(hash) }
}

extension JSONWriter {
    package mutating func member(_ name: String, orNull text: String?) {
        key(name)
        if let text { string(text) } else { null() }
    }
}
