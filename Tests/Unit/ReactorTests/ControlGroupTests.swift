import Reactor
import Testing

@Suite struct ControlGroupTests {
    private func limits(_ membership: String, _ files: [String: String]) -> ControlGroup {
        ControlGroup(membership: membership) { files[$0] }
    }

    @Test func theLimitsOfTheOwnGroupCount() {
        let group = limits(
            "0::/system.slice/tribe@n1.service\n",
            [
                "/sys/fs/cgroup/system.slice/tribe@n1.service/memory.max": "1073741824\n",
                "/sys/fs/cgroup/system.slice/tribe@n1.service/cpu.max": "150000 100000\n",
                "/sys/fs/cgroup/system.slice/memory.max": "max\n",
                "/sys/fs/cgroup/system.slice/cpu.max": "max 100000\n",
            ])
        #expect(group.memoryMax == 1 << 30 && group.coresMax == 2)
    }

    @Test func aTighterLimitOfAGroupAboveCounts() {
        let group = limits(
            "0::/a/b",
            [
                "/sys/fs/cgroup/a/b/memory.max": "4096", "/sys/fs/cgroup/a/memory.max": "1024",
                "/sys/fs/cgroup/a/b/cpu.max": "400000 100000", "/sys/fs/cgroup/cpu.max": "100000 100000",
            ])
        #expect(group.memoryMax == 1_024 && group.coresMax == 1)
    }

    @Test(arguments: ["0::/", "0::/docker/0123456789ab", "0::/../../elsewhere"])
    func inAContainerTheRootIsTheOwnGroup(membership: String) {
        let files = ["/sys/fs/cgroup/memory.max": "2048", "/sys/fs/cgroup/cpu.max": "50000 100000"]
        let group = limits(membership, files)
        #expect(group.memoryMax == 2_048 && group.coresMax == 1)
    }

    @Test func versionOneHasAHierarchyForEach() {
        let group = limits(
            "4:memory:/tribe\n3:cpu,cpuacct:/tribe\n1:name=systemd:/tribe\n",
            [
                "/sys/fs/cgroup/memory/tribe/memory.limit_in_bytes": "8192",
                "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712",
                "/sys/fs/cgroup/cpu/tribe/cpu.cfs_quota_us": "300000",
                "/sys/fs/cgroup/cpu/tribe/cpu.cfs_period_us": "100000",
                "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1", "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000",
            ])
        #expect(group.memoryMax == 8_192 && group.coresMax == 3)
    }

    @Test(arguments: ["", "nonsense", "0::/a"]) func withoutLimitsThereAreNone(membership: String) {
        let group = limits(
            membership, ["/sys/fs/cgroup/a/memory.max": "max", "/sys/fs/cgroup/a/cpu.max": "max 100000"])
        #expect(group.memoryMax == nil && group.coresMax == nil)
    }
}
