import BreakerEngine
import Reactor

/// A breaker as JSON.
struct BreakerDocument {
    private let status: BreakerStatus
    /// The time until calls go through again. A breaker that was forced open makes no probe.
    private let timeLeft: Interval?

    init(_ breaker: LoopBreaker, _ loop: EventLoop) {
        status = breaker.status
        timeLeft = status.state == .forcedOpen ? nil : status.timeLeft(monotonic: loop.monotonicNow, wall: loop.now)
    }

    /// `isNew`: the breaker was unknown before this request. `former`: the settings that it has replaced.
    func write(to json: inout JSONWriter, isNew: Bool = false, former: BreakerSettings? = nil) {
        let counts = status.verdict.counts
        json.object { json in
            json.member("name", status.name)
            json.member("state", status.state.word)
            if isNew { json.member("new", true) }
            if let timeLeft { json.member("nextProbe", timeLeft.text) }
            if !status.verdict.reason.isEmpty { json.member("reason", status.verdict.reason) }
            json.object("window") { json in
                json.member("calls", Int(counts.calls))
                json.member("failures", Int(counts.failures))
                json.member("slowCalls", Int(counts.slow))
            }
            if let override = status.override { json.object("override") { Self.write(override, to: &$0) } }
            json.key("settings")
            Self.write(status.settings, to: &json)
            guard let former else { return }
            json.key("formerSettings")
            Self.write(former, to: &json)
        }
    }

    private static func write(_ override: BreakerOverride, to json: inout JSONWriter) {
        json.member("state", override.state.word)
        json.member("by", override.author)
        json.member("reason", override.reason)
        guard let until = override.until else { return }
        json.key("until")
        json.string(utf8: Timestamp(until).rfc3339.span)
    }

    static func write(_ settings: BreakerSettings, to json: inout JSONWriter) {
        json.object { json in
            json.member("window", settings.window.text)
            json.member("minimumCalls", settings.minimumCalls)
            json.key("failureRate")
            json.double(settings.failureRate)
            json.member("failuresInARow", settings.failuresInARow)
            json.key("slowCallRate")
            json.double(settings.slowCallRate)
            json.member("slowCallDuration", settings.slowCallDuration.text)
            json.member("reporters", settings.reporters)
            json.member("openFor", settings.openFor.text)
            json.member("openForMax", settings.openForMax.text)
            json.member("probes", settings.probes)
            json.member("successesToClose", settings.successesToClose)
            json.array("ignoreStatus") { json in for pattern in settings.ignoreStatus { json.string(pattern.text) } }
            guard let fallback = settings.fallback else { return }
            json.key("fallback")
            json.raw(fallback.span)
        }
    }
}
