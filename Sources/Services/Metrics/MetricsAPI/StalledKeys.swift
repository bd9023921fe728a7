import Web

/// The limit key that has stood still for the longest time, in each queue that has one. Its jobs are held and not
/// ready, but they are just as late, so `jobs-late` counts them.
struct StalledKeys {
    /// By queue.
    let seconds: [String: Double]
    private let names: [String: String]

    /// - Parameter details: they have the keys' names, which are no labels because there may be a million of them.
    init(_ families: [MetricFamily], _ details: [AlertDetail] = []) {
        let samples = families.samples(of: MetricName.jobsStalledKeySeconds).filter { $0.value.number > 0 }
        seconds = Dictionary(samples.map { ($0.firstLabel, $0.value.number) }, uniquingKeysWith: max)
        let named = details.filter { $0.series == MetricName.jobsStalledKeySeconds }
        names = Dictionary(named.map { ($0.labels.first?.value ?? "", $0.text) }) { first, _ in first }
    }

    func name(in queue: String) -> String? { names[queue] }

    /// Names the key in the alerts of those queues whose ready jobs have not waited longer.
    func alertDetails(_ families: [MetricFamily]) -> [AlertDetail] {
        let series = MetricName.jobsOldestReadySeconds
        return families.samples(of: series).flatMap { ready -> [AlertDetail] in
            let queue = ready.firstLabel
            guard seconds[queue] ?? 0 > ready.value.number, let name = names[queue] else { return [] }
            return [series, MetricFamily.briefSeries(of: series)].map {
                AlertDetail(
                    series: $0, labels: [AlertLabel(name: "queue", value: queue)],
                    text: "the key \(name) stands still: its running jobs fill its concurrency")
            }
        }
    }
}
