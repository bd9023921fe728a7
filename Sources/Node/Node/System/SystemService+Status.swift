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
    private var isCertificateEnding: Bool { (0..<renewalTime).contains(certificateTime) }

    var nodeIssues: [String] {
        [
            settingsKeeper?.rejection.map {
                "has rejected its settings, and reads no new tokens file or certificate until a reload passes: \($0)"
            },
            certificateTime < 0 ? "has an expired certificate, so clients cannot connect: renew it" : nil,
        ].compactMap(\.self)
    }

    var warnings: [String] {
        guard isCertificateEnding else { return [] }
        let left = DurationText.approximate(milliseconds: UInt64(clamping: certificateTime))
        return ["has a certificate that ends in \(left): renew it"]
    }

    var comparedTexts: [NodeFigures.Compared: String] { settingsKeeper?.contents.map { [.settings: $0] } ?? [:] }

    func gatherMetrics() -> [MetricFamily] {
        var family = MetricFamily.conditions
        family.add(settingsKeeper?.rejection == nil ? 0 : 1, ("name", "settings_rejected"))
        family.add(certificateTime < 0 ? 1 : 0, ("name", "certificate_expired"))
        // It stays on, or the moment of the expiry would bring an all-clear.
        family.add(certificateTime < renewalTime ? 1 : 0, ("name", "certificate_ending"))
        var end = MetricFamily(
            MetricName.certificateEndTimeSeconds, .gauge, "When the certificate of a node ends, since 1970.",
            merging: .highest)
        if let time = settingsKeeper?.tls.end { end.add(time / 1_000, ("member", LoopParts.of(loop).node.identity.id)) }
        return [family, end]
    }
}
