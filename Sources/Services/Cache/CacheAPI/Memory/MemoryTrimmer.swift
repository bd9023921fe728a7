import CacheEngine
import Reactor

/// Returns freed memory to the kernel whenever `TrimRule` says so. Use it only on the loop that created it.
final class MemoryTrimmer {
    private let loop: EventLoop
    private let account: MemoryAccount
    private var rule = TrimRule()
    private var timer: LoopTimer?

    init(loop: EventLoop, account: MemoryAccount) {
        self.loop = loop
        self.account = account
        timer = LoopTimer(loop: loop) { [self] in trimIfDue() }
        timer?.start(onGrid: TrimRule.interval)
    }

    func close() {
        timer?.close()
        timer = nil
    }

    private func trimIfDue() {
        timer?.start(onGrid: TrimRule.interval)
        if account.takeTreesFreed() { rule.isWanted = true }
        let isDue = rule.beginsTrim(used: account.used, budget: account.budget, now: loop.monotonicNow) {
            HostProcess.residentBytes
        }
        guard isDue else { return }
        loop.offload {
            Allocator.trim()
        } completion: { [self] in
            rule.trimEnded(used: account.used, now: loop.monotonicNow, resident: HostProcess.residentBytes)
        }
    }
}
