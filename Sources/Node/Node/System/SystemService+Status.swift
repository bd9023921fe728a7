import Host
import Reactor
import Web

// The settings and the certificate in `tribe status` and `tribe_condition`.
extension SystemService {
    /// Milliseconds. certbot renews 30 days ahead, so by now its renewal has failed for two weeks.
    private static let renewalTimeMax: Int64 = 14 * 86_400_000

    /// A certificate that lasts only days is renewed with a third of its lifetime left.
    private var renewalTime: Int64 { min(Self.renewalTimeMax, (settingsKeeper?.tls.lifetime ?? .max) / 6) }
    private var certificateTime: Int64 { settingsKeeper?.tls.timeLeft ?? .max }

    var diagnostics: [Diagnostic] {
        var diagnostics: [Diagnostic] = []
        if let reason = settingsKeeper?.rejection { diagnostics.append(Diagnostic(.settingsRejected, "\(reason)")) }
        let left = certificateTime
        if left < 0 {
            diagnostics.append(Diagnostic(.certificateExpired))
        } else if left < renewalTime {
            diagnostics.append(Diagnostic(.certificateEnding, DurationText.approximate(milliseconds: UInt64(left))))
        }
        return diagnostics
    }

    var comparedTexts: [NodeFigures.Compared: String] { settingsKeeper?.contents.map { [.settings: $0] } ?? [:] }

    func gatherMetrics() -> [MetricFamily] {
        var end = MetricFamily(
            MetricName.certificateEndTimeSeconds, .gauge, "When the certificate of a node ends, since 1970.",
            merging: .highest)
        if let time = settingsKeeper?.tls.end { end.add(time / 1_000, ("member", LoopParts.of(loop).node.identity.id)) }
        return [end]
    }
}
