import BreakerEngine
import Reactor
import Web

extension BreakerSettings {
    private static let windows: ClosedRange<Interval> = .seconds(1) ... .minutes(2)
    private static let times: ClosedRange<Interval> = .milliseconds(100) ... .days(1)
    private static let rates = 0.01...1.0
    private static let probeCounts = 1...100
    private static let patternsMax = 32

    static let shape = JSONShape<BreakerSettings>.object { read(&$0) }

    /// Members that are missing have their defaults, which make way for the others: with a single probe one success
    /// closes the breaker.
    static func read(_ fields: inout JSONFields) -> BreakerSettings? {
        var settings = BreakerSettings()
        settings.window = fields.optional("window", .duration(in: windows)) ?? settings.window
        settings.minimumCalls = fields.optional("minimumCalls", .integer(in: 1...1_000_000)) ?? settings.minimumCalls
        settings.failureRate = fields.optional("failureRate", .number(in: rates)) ?? settings.failureRate
        settings.failuresInARow = fields.optional("failuresInARow", .integer(in: 0...100)) ?? settings.failuresInARow
        settings.slowCallRate = fields.optional("slowCallRate", .number(in: rates)) ?? settings.slowCallRate
        settings.slowCallDuration =
            fields.optional("slowCallDuration", .duration(in: .milliseconds(1)...times.upperBound))
            ?? settings.slowCallDuration
        settings.reporters = fields.optional("reporters", .integer(in: 1...100)) ?? settings.reporters
        settings.openFor = fields.optional("openFor", .duration(in: times)) ?? settings.openFor
        settings.openForMax =
            fields.optional("openForMax", .duration(in: times)) ?? max(settings.openForMax, settings.openFor)
        settings.probes = fields.optional("probes", .integer(in: probeCounts)) ?? settings.probes
        settings.successesToClose =
            fields.optional("successesToClose", .integer(in: probeCounts))
            ?? min(settings.successesToClose, settings.probes)
        let pattern = JSONShape<StatusPattern>.text("a status such as \"404\", \"4xx\" or \"!429\"") {
            StatusPattern($0)
        }
        settings.ignoreStatus =
            fields.optional("ignoreStatus", .array(of: pattern, countMax: patternsMax)) ?? settings.ignoreStatus
        settings.fallback = fields.optional("fallback", .source)
        if settings.openForMax < settings.openFor { fields.addError("openForMax", "expected at least openFor") }
        if settings.successesToClose > settings.probes {
            fields.addError("successesToClose", "expected at most probes (\(settings.probes))")
        }
        return settings
    }
}
