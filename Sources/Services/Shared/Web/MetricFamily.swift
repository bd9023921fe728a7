/// A metric and its samples, as a service reports them for `/metrics`, alerts and health.
package struct MetricFamily: Sendable {
    /// Carries its unit (`_seconds`, `_bytes`); counters end in `_total`.
    package let name: String
    package let kind: PrometheusText.Kind
    /// A human-readable description of the metric.
    package let help: String
    /// How the values of several nodes are combined.
    package let merging: Merging
    package var samples: [Sample] = []

    package enum Merging: Sendable {
        case sum
        case highest
    }

    package struct Sample: Sendable {
        package let labels: [(String, String)]
        package var value: Value

        package init(labels: [(String, String)], value: Value) {
            self.labels = labels
            self.value = value
        }
    }

    package enum Value: Sendable {
        case integer(Int)
        case real(Double)

        package var number: Double {
            switch self {
            case .integer(let value): Double(value)
            case .real(let value): value
            }
        }
    }

    package init(_ name: String, _ kind: PrometheusText.Kind, _ help: String, merging: Merging = .sum) {
        self.name = name
        self.kind = kind
        self.help = help
        self.merging = merging
    }

    /// A family of one sample without labels.
    package init(
        _ name: String, _ kind: PrometheusText.Kind, _ help: String, _ value: some BinaryInteger,
        merging: Merging = .sum
    ) {
        self.init(name, kind, help, merging: merging)
        add(value)
    }

    package init(_ name: String, _ kind: PrometheusText.Kind, _ help: String, _ value: Double, merging: Merging = .sum)
    {
        self.init(name, kind, help, merging: merging)
        add(value)
    }

    package mutating func add(_ value: some BinaryInteger, _ labels: (String, String)...) {
        samples.append(Sample(labels: labels, value: .integer(Int(clamping: value))))
    }

    package mutating func add(_ value: Double, _ labels: (String, String)...) {
        samples.append(Sample(labels: labels, value: .real(value)))
    }

    /// For a histogram. Its buckets are samples whose last label is `le`, and its sum is the sample without that.
    ///
    /// - Parameter counts: of each bucket alone, and then of the values above all bounds.
    package mutating func add(counts: [Int], upTo bounds: [Double], sum: Double, labels: [(String, String)]) {
        var total = 0
        for (count, bound) in zip(counts, bounds.map { "\($0)" } + ["+Inf"]) {
            total += count
            samples.append(Sample(labels: labels + [("le", bound)], value: .integer(total)))
        }
        samples.append(Sample(labels: labels, value: .real(sum)))
    }
}

extension PrometheusText {
    package mutating func write(_ family: MetricFamily) {
        self.family(family.name, family.kind, family.help)
        for sample in family.samples {
            guard family.kind == .histogram else {
                write(sample.value, as: family.name, sample.labels)
                continue
            }
            let bound = sample.labels.last.flatMap { $0.0 == "le" ? $0.1 : nil }
            write(sample.value, as: family.name + (bound == nil ? "_sum" : "_bucket"), sample.labels)
            if bound == "+Inf" { write(sample.value, as: family.name + "_count", sample.labels.dropLast()) }
        }
    }

    private mutating func write(_ value: MetricFamily.Value, as name: String, _ labels: [(String, String)]) {
        switch value {
        case .integer(let value): sample(name, labels, value)
        case .real(let value): sample(name, labels, value)
        }
    }
}

extension MetricFamily {
    /// Carries alert details to the node that evaluates alerts. They may hold users' data, so no page shows them.
    package static let alertDetails = MetricFamily(
        "tribe_alert_details", .gauge, "Words for alerts.", merging: .highest)

    /// Adds `text` to the summary of alerts about the sample of `series` that has these labels. Among the texts
    /// of several nodes, the highest `rank` wins.
    ///
    /// - Parameter brief: the same without the message of any error, so that it may leave the cluster.
    package mutating func add(
        detail text: String, brief: String, rank: Int = 1, to series: String, _ labels: (String, String)...
    ) {
        for (series, text) in [(series, text), (Self.briefSeries(of: series), brief)] {
            samples.append(Sample(labels: [("series", series), ("text", text)] + labels, value: .integer(rank)))
        }
    }

    /// Brief details travel under a name that no metric has, so they are never taken for one.
    package static func briefSeries(of series: String) -> String { "brief " + series }

    package var isShown: Bool { name != Self.alertDetails.name }
}

extension [MetricFamily] {
    /// Empty if there is no such family.
    package func samples(of name: String) -> [MetricFamily.Sample] { first { $0.name == name }?.samples ?? [] }
}
