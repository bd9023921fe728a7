import Host
import Logging
import MetricsEngine
import Reactor

/// Records the data of plots. The last hour is in memory, longer ranges are in a file in the data directory.
final class TimelineKeeper {
    private let loop: EventLoop
    private var timeline = Timeline()
    private var readings = TimelineReadings()
    /// Nil: the node has no data directory, or is stopping.
    private(set) var file: TimelineFile?
    /// The last hour as JSON, cached because every open dashboard keeps asking for it.
    private var latest: (slot: UInt64, json: [UInt8])?
    /// Longer ranges as JSON. Reading one can take a second, so dashboards share both the read and its result.
    private var plots: [TimelineRange: (expiry: MonotonicTime, json: [UInt8])] = [:]
    private var waiting: [TimelineRange: [@Sendable ([UInt8]) -> Void]] = [:]
    /// False until the last hour before a restart has been read from the file.
    private var isRestored = false

    init(_ start: ServiceStart) {
        loop = start.loopSet.loops[0]
        let logger = start.logger
        file = start.dataDirectory.flatMap { directory in
            try? TimelineFile("\(directory.path)/timeline.sqlite") { failure in
                let consequence = failure.kind == .full ? "saved: the disk is full" : "saved or read"
                logger.warning("the history of metrics could not be \(consequence)", metadata: ["reason": "\(failure)"])
            }
        }
    }

    func start() {
        guard let file else {
            isRestored = true
            return
        }
        let first = (loop.now - .hours(1)).milliseconds / 60_000
        let keeper = LoopBound(self, on: loop)
        file.read(TimelineFile.Span(first: first, step: 1)) { [loop] minutes in
            loop.executeHereOrThere { keeper.value.restore(minutes) }
        }
    }

    private func restore(_ minutes: [Timeline.Minute]) {
        timeline.restore(minutes, at: loop.now)
        isRestored = true
    }

    func record(_ figures: ClusterFigures, _ health: Health) {
        guard isRestored else { return }
        let readings = readings.makeReadings(figures, health, at: loop.now)
        if let minute = timeline.record(readings, at: loop.now) { file?.saveMinute(minute) }
    }

    /// `completion` gets JSON, on the first loop.
    func plot(of range: TimelineRange, completion: @escaping @Sendable ([UInt8]) -> Void) {
        guard let file, let minutes = range.minutes else { return completion(hour) }
        if let plot = plots[range], plot.expiry > loop.monotonicNow { return completion(plot.json) }
        waiting[range, default: []].append(completion)
        guard waiting[range]?.count == 1 else { return }
        let step = range.step
        let last = loop.now.milliseconds / 60_000 / step * step
        let first = last - min(last, minutes - step)
        let keeper = LoopBound(self, on: loop)
        file.read(TimelineFile.Span(first: first, step: step)) { [loop] found in
            let json = TimelinePlot(found, first: first, last: last, step: step).json
            loop.executeHereOrThere { keeper.value.share(json, of: range) }
        }
    }

    private func share(_ json: [UInt8], of range: TimelineRange) {
        // Good for a fifth of a step.
        plots[range] = (loop.monotonicNow + .minutes(range.step) / 5, json)
        for completion in waiting.removeValue(forKey: range) ?? [] { completion(json) }
    }

    /// One point for each minute of `line` from `time` on, or of the last hour. `completion` is called on any thread.
    func history(of line: String, from time: WallTime?, completion: @escaping @Sendable ([HistoryPoint]) -> Void) {
        let recent = timeline.latestMinutes(file == nil ? 60 : 1)
        guard let file else { return completion(recent.compactMap { HistoryPoint.of(line, in: $0) }) }
        let first = (time ?? loop.now - .hours(1)).milliseconds / 60_000
        file.read(TimelineFile.Span(first: first, step: 1, line: line)) { saved in
            // After a restart, the file has an older part of the current minute.
            let minutes = saved.filter { $0.number != recent.first?.number } + recent
            completion(minutes.compactMap { HistoryPoint.of(line, in: $0) })
        }
    }

    private var hour: [UInt8] {
        let slot = loop.now.milliseconds / Timeline.step.milliseconds
        if let latest, latest.slot == slot { return latest.json }
        let hour = timeline.lastHour(at: loop.now)
        let json = TimelinePlot(from: hour.from, step: Timeline.step, lines: hour.lines).json
        latest = (slot, json)
        return json
    }

    func stop(completion: @escaping () -> Void) {
        guard let file else { return completion() }
        self.file = nil
        for minute in timeline.latestMinutes(1) { file.saveMinute(minute) }
        let loop = loop
        let end = LoopBound(completion, on: loop)
        file.close { loop.executeHereOrThere { end.value() } }
    }
}

extension TimelineRange {
    var milliseconds: UInt64 { (minutes ?? 60) * 60_000 }

    /// Nil for the last hour, which is in memory.
    fileprivate var minutes: UInt64? {
        switch self {
        case .hour: nil
        case .day: 1_440
        case .week: 7 * 1_440
        case .fortnight: 14 * 1_440
        }
    }

    /// Minutes per value, chosen so that a plot has about 300.
    fileprivate var step: UInt64 {
        switch self {
        case .hour: 1
        case .day: 5
        case .week: 30
        case .fortnight: 60
        }
    }
}

extension TimelinePlot {
    /// `minutes`: in order, at most one per step.
    init(_ minutes: [Timeline.Minute], first: UInt64, last: UInt64, step: UInt64) {
        var lines: [String: [Double?]] = [:]
        let count = Int((last - first) / step) + 1
        for minute in minutes where minute.number >= first && minute.number <= last {
            let index = Int((minute.number - first) / step)
            for value in minute.values {
                lines[value.line, default: Array(repeating: nil, count: count)][index] = value.value
            }
        }
        self.init(
            from: WallTime(milliseconds: first * 60_000), step: .minutes(step),
            lines: lines.sorted { $0.key < $1.key }.map { (name: $0.key, values: $0.value) })
    }
}
