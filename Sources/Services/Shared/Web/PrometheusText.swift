/// Writes metrics in Prometheus' text format 0.0.4.
package struct PrometheusText {
    package enum Kind: String {
        case counter
        case gauge
        case histogram
        /// Percentiles, in the label `quantile`. Percentiles cannot be merged, so reports must not carry it.
        case summary
    }

    package private(set) var text = ""

    package init() {}

    /// Begins a family of samples. `name` carries its unit (`_seconds`, `_bytes`), counters end in `_total`.
    package mutating func family(_ name: String, _ kind: Kind, _ help: String) {
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(kind.rawValue)\n"
    }

    package mutating func sample(_ name: String, _ labels: [(String, String)] = [], _ value: some BinaryInteger) {
        line(name, labels, "\(value)")
    }

    package mutating func sample(_ name: String, _ labels: [(String, String)] = [], _ value: Double) {
        line(name, labels, "\(value)")
    }

    private mutating func line(_ name: String, _ labels: [(String, String)], _ value: String) {
        text += name
        if !labels.isEmpty {
            text += "{" + labels.map { "\($0.0)=\"\(Self.escaped($0.1))\"" }.joined(separator: ",") + "}"
        }
        text += " \(value)\n"
    }

    private static func escaped(_ value: String) -> String {
        var result = ""
        // Iterates over scalars, because Swift treats CR LF, or a quote with a combining accent, as one `Character`.
        for scalar in value.unicodeScalars {
            switch scalar {
            case "\\": result += "\\\\"
            case "\"": result += "\\\""
            case "\n": result += "\\n"
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result
    }
}
