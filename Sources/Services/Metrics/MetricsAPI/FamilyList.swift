import Web

/// Collects metric families in the order of a page. Each sample belongs to the family that was begun last.
struct FamilyList {
    var all: [MetricFamily] = []

    mutating func family(_ name: String, _ kind: PrometheusText.Kind, _ help: String) {
        all.append(MetricFamily(name, kind, help))
    }

    /// A family of one sample without labels.
    mutating func single(_ name: String, _ kind: PrometheusText.Kind, _ help: String, _ value: some BinaryInteger) {
        all.append(MetricFamily(name, kind, help, value))
    }

    mutating func sample(_ labels: [(String, String)], _ value: some BinaryInteger) {
        all[all.count - 1].samples.append(.init(labels: labels, value: .integer(Int(clamping: value))))
    }

    mutating func sample(_ labels: [(String, String)], _ value: Double) {
        all[all.count - 1].samples.append(.init(labels: labels, value: .real(value)))
    }
}
