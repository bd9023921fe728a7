import BreakerEngine
import Reactor

/// One call as its caller reports it.
struct CallReport: Sendable {
    /// Nil: it was made without asking, or the caller did not keep its token.
    var token: CallToken?
    var outcome: CallOutcome
    /// The call is slow and has not ended, so `outcome` means nothing yet.
    var isRunning = false
    /// The call was reported before, while it ran.
    var wasRunning = false
    var duration = Interval.zero
    var status: Int?
    var errorClass: String?
    /// The caller let it through by itself, by a verdict that it held.
    var isLocal = false
    /// How long the service has asked to be left alone.
    var retryAfter: Interval?
}

/// The token that `acquire` returns: the epoch in which the call is allowed and, for a probe, its number.
struct CallToken: Equatable, Sendable {
    let epoch: UInt64
    var probe: UInt32?

    var text: String {
        let epoch = String(epoch, radix: 36)
        return probe.map { "\(epoch)-\($0)" } ?? epoch
    }

    init(epoch: UInt64, probe: UInt32? = nil) {
        self.epoch = epoch
        self.probe = probe
    }

    /// Nil: `text` is no token.
    init?(_ text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        guard (1...2).contains(parts.count), let epoch = UInt64(parts[0], radix: 36) else { return nil }
        self.epoch = epoch
        guard parts.count == 2 else { return }
        guard let probe = UInt32(parts[1]) else { return nil }
        self.probe = probe
    }
}
