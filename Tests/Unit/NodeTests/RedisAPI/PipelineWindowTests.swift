import Testing

@testable import RedisAPI

struct PipelineWindowTests {
    private func run(_ window: inout PipelineWindow, count: Int, time: UInt64 = 1_000, bytes: Int = 10) -> Int {
        for _ in 0..<count { window.began(at: 5_000_000_000, weight: 1 << 20) }
        window.ended(at: 5_000_000_000 + time, weight: 1 << 20 + bytes)
        return window.size
    }

    @Test func onlyFullRoundsDoubleIt() {
        var window = PipelineWindow()
        let sizes = [0, 1, 1, 2, 4, 8, 1, 16, 32, 64].map { run(&window, count: $0) }
        #expect(sizes == [1, 2, 2, 4, 8, 16, 16, 32, 64, 64])
    }

    @Test(arguments: [
        (0, 100_000, [4, 8, 16, 32, 64, 64]), (0, 5_000_000, [4, 8, 16, 4, 8, 16]),
        (0, 90_000_000, [4, 4, 4, 4, 4, 4]),
        (0, 30_000_000, [4, 8, 4, 8, 4, 8]), (60_000_000, 100_000, [4, 8, 16, 32, 64, 64]),
        (240_000_000, 100_000, [4, 8, 16, 32, 64, 64]), (60_000_000, 5_000_000, [4, 8, 16, 4, 8, 16]),
    ])
    func aRoundOfWholeReadsFollowsTheirTimeAndNotTheNetworks(network: Int, nanoseconds: Int, sizes: [Int]) {
        var window = PipelineWindow.forWholeReads
        var now: UInt64 = 0
        for size in sizes {
            var count = 0
            while window.admit(isIdle: count == 0, at: now) { count += 1 }
            now += UInt64(network + nanoseconds * count)
            #expect(count == size)
        }
    }

    @Test func aNetworkThatHasSlowedDownClosesItOnlyOnce() {
        var window = PipelineWindow()
        let rounds: [(count: Int, time: UInt64)] = [(1, 1_000), (2, 100_000_000), (1, 100_000_000), (2, 110_000_000)]
        #expect(rounds.map { run(&window, count: $0.count, time: $0.time) } == [2, 1, 2, 4])
    }

    @Test func aSlowRoundOrALongReplyClosesIt() {
        var window = PipelineWindow()
        let sizes = [
            run(&window, count: 1), run(&window, count: 2, time: 1_000_000_000),
            run(&window, count: 1), run(&window, count: 2, bytes: 1 << 20),
        ]
        #expect(sizes == [2, 1, 2, 1])
    }
}
