import Cluster
import Foundation
import Testing

@testable import Host
@testable import Node
@testable import Settings

struct DataDirectoryTests {
    private func settings(cluster: String = "a") -> NodeSettings {
        var settings = NodeSettings()
        settings.cluster = cluster
        return settings
    }

    /// A start that fails, on a port that is taken perhaps, has changed nothing.
    @Test func theFormerStartIsTheLastThatOthersCouldHearOf() throws {
        let fixture = try SettingsFixture()
        func start(joins: Bool) throws -> (boot: BootID, former: BootID?) {
            let directory = try DataDirectory(of: settings(), ServiceList.settings, at: fixture.path("data"))
            if joins { try directory.noteJoining() }
            return (directory.identity.boot, directory.formerBoot)
        }
        #expect(try start(joins: false).former == nil)
        let first = try start(joins: true)
        #expect(first.former == nil)
        for _ in 0..<2 {
            let failed = try start(joins: false)
            #expect(failed.former == first.boot && failed.boot > first.boot)
        }
        let second = try start(joins: true)
        #expect(second.former == first.boot)
        #expect(try start(joins: true).former == second.boot)
    }

    /// Each start is above the last one, and none is above this.
    @Test func aRecordWithoutANextStartIsRefused() throws {
        let fixture = try SettingsFixture()
        let boot = try DataDirectory(of: settings(), ServiceList.settings, at: fixture.path("data")).identity.boot
            .rawValue
        let record = try String(contentsOfFile: fixture.path("data/node.json"), encoding: .utf8)
        #expect(record.contains("\(boot)"))
        try fixture.write(record.replacing("\(boot)", with: "\(UInt64.max)"), to: "data/node.json")
        #expect(throws: DataDirectory.Failure.self) {
            try DataDirectory(of: settings(), ServiceList.settings, at: fixture.path("data"))
        }
    }

    /// The cluster's name was changed in the file.
    @Test func aRosterOfAnotherNameIsSetAside() throws {
        let fixture = try SettingsFixture()
        let node = RosterNode(id: try #require(NodeID("n1")), host: "127.0.0.1", peer: 1, http: 2, resp: 3)
        let roster = Roster(cluster: "a", generation: 1, nodes: [node], replicas: 1)
        try DataDirectory(of: settings(), ServiceList.settings, at: fixture.path("data")).save(roster, departing: [])
        #expect(
            try DataDirectory(of: settings(), ServiceList.settings, at: fixture.path("data")).savedRoster() == roster)
        #expect(
            try DataDirectory(of: settings(cluster: "b"), ServiceList.settings, at: fixture.path("data")).savedRoster()
                == nil)
        #expect(try DataDirectory(of: settings(), ServiceList.settings, at: fixture.path("data")).savedRoster() == nil)
    }
}
