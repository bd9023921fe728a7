import Reactor
import Testing

private actor Notebook: LoopActor {
    nonisolated let loop: EventLoop
    private(set) var notes: [Int] = []

    init(_ loop: EventLoop) { self.loop = loop }

    func note(_ number: Int) {
        loop.assertInLoop()
        notes.append(number)
    }
}

struct LoopActorTests {
    @Test func onItsOwnLoopTellRunsAtOnceAndTellLaterDoesNot() async throws {
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let notebook = Notebook(loop)
        loop.wait {
            notebook.tellLater { $0.note(3) }
            notebook.tell { $0.note(1) }
            notebook.assumeIsolated { $0.note(2) }
        }
        #expect(await notebook.notes == [1, 2, 3])
    }

    @Test func callsFromAnotherThreadKeepTheirOrder() async throws {
        let loop = try EventLoop(index: 0)
        defer { loop.stopAndJoin() }
        let notebook = Notebook(loop)
        for number in 0..<5_000 { notebook.tell { $0.note(number) } }
        #expect(await notebook.notes == Array(0..<5_000))
    }

    @Test func aTaskReturnsToItsLoopAfterAwaitingAnActorOfAnother() async throws {
        let loopSet = try LoopSet(count: 2)
        defer { loopSet.stopAndJoin() }
        let (notebook, home) = (Notebook(loopSet.loops[0]), loopSet.loops[1])
        let isBack = await withCheckedContinuation { continuation in
            home.run {
                await notebook.note(1)
                continuation.resume(returning: home.isInLoop)
            }
        }
        #expect(isBack)
    }

    @Test func aBoundValueTrapsOffItsLoop() async {
        await #expect(processExitsWith: .failure) {
            let loop = try EventLoop(index: 0)
            _ = loop.wait { LoopBound(1, on: loop) }.value
        }
    }
}
