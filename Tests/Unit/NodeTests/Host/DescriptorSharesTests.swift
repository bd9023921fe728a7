import Host
import Testing

@Suite struct DescriptorSharesTests {
    /// HTTP and the Redis protocol have their connections and those that they turn away at the same time.
    @Test(arguments: [1_024, 4_096, 20_000, 65_536, 1 << 20], [1, 2, 16])
    func allTogetherLeaveSomeForOtherThings(limit: Int, loops: Int) {
        let shares = DescriptorShares(limit: limit, loops: loops)
        let taken = 2 * shares.connections + 5 * shares.turnedAway / 2 * loops
        #expect(limit - taken >= 192 + 16 * loops)
        #expect(shares.connections > limit / 5 && shares.turnedAway >= 2)
    }

    @Test(arguments: 1...64) func tenThousandConnectionsOfEachNeedWhatIsDocumented(loops: Int) {
        #expect(DescriptorShares(limit: 20_820 + 17 * loops, loops: loops).connections >= 10_000)
    }
}
