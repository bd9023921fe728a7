import Cluster
import Reactor
import RedisCommands
import TestSupport
import Testing
import Web

@testable import RedisAPI

struct SessionModeTests {
    private final class NoBudget: MemoryBudget {
        let bytesMax = 0

        func reserve(_ bytes: Int) -> Bool { false }
        func release(_ bytes: Int) {}
    }

    private let session = ClientSession(id: 1, address: "", localAddress: "", caller: .anybody, now: 0, monotonicNow: 0)

    @Test func eachSpecialModeLeavesTheFastPath() {
        let changes: [(ClientSession) -> Void] = [
            { $0.transaction = OpenTransaction(budget: NoBudget()) }, { $0.channelCount = 1 }, { $0.isMonitor = true },
            { $0.replyMode = .skipNext }, { $0.databaseError = .outOfMemory },
        ]
        for change in changes {
            session.reset()
            session.channelCount = 0
            session.isMonitor = false
            #expect(SessionMode(of: session).isPlain)
            change(session)
            #expect(!SessionMode(of: session).isPlain)
        }
    }

    @Test func aSubscriberOfRESP3KeepsTheFastPath() throws {
        session.version = .three
        session.channelCount = 1
        session.select(try #require(DatabaseNumber(exactly: 18)))
        let mode = SessionMode(of: session)
        #expect(mode.isPlain && mode.version == .three && mode.database == session.database)
    }
}
