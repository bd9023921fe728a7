package import Cluster
package import Reactor

/// Which values a plot shows.
package enum HistorySelection: Hashable, Sendable {
    case requests, queries, errors
    /// All series of a kind and name, whatever their labels.
    case series(SeriesKey.Kind, name: String)
}

/// The values of ten seconds, or of several such spans.
package struct HistoryPoint: Hashable, Sendable {
    /// When it begins.
    package var time: WallTime
    package var tally: Tally

    /// Milliseconds from one point to the next.
    package static let step = MetricSeries.longSlot

    /// The value of `line` in `minute` as a point, if there is one.
    package static func of(_ line: String, in minute: Timeline.Minute) -> HistoryPoint? {
        guard let found = minute.values.first(where: { $0.line == line }) else { return nil }
        return HistoryPoint(
            time: WallTime(milliseconds: minute.number * 60_000), tally: Tally(count: 1, sum: found.value))
    }

    /// The points of several nodes as one line, with a point for each `step` that has values. `step`: a multiple of
    /// ten seconds, in milliseconds.
    package static func merged(_ points: [HistoryPoint], step: UInt64) -> [HistoryPoint] {
        var merged: [HistoryPoint] = []
        for point in points.sorted(by: { $0.time < $1.time }) {
            let time = WallTime(milliseconds: point.time.milliseconds / step * step)
            if merged.last?.time != time { merged.append(HistoryPoint(time: time, tally: Tally())) }
            merged[merged.count - 1].tally += point.tally
        }
        return merged
    }
}

extension ApplicationMetrics {
    /// Points of the last hour that have values, the oldest first.
    ///
    /// Slots are counted by the monotonic clock, which differs from node to node. So their times are rounded to whole
    /// steps of the wall clock: the points of all nodes lie upon each other, at most half a step off.
    package func history(of selection: HistorySelection, at now: Moment) -> [HistoryPoint] {
        let present = now.monotonic.milliseconds / HistoryPoint.step
        let selected = series(of: selection)
        return (0..<min(present, UInt64(MetricSeries.longSlotCount))).reversed().compactMap { age in
            var tally = Tally()
            for series in selected { tally += series.tally(ofSlot: present - age) }
            guard tally.count > 0 else { return nil }
            let began =
                now.wall.milliseconds
                - min(now.wall.milliseconds, now.monotonic.milliseconds - (present - age) * HistoryPoint.step)
            let time = WallTime(milliseconds: (began + HistoryPoint.step / 2) / HistoryPoint.step * HistoryPoint.step)
            return HistoryPoint(time: time, tally: tally)
        }
    }
}

extension HistoryPoint {
    package static func write(_ points: [HistoryPoint], to writer: inout WireWriter) {
        writer.append(list: points) { writer, point in
            writer.append(point.time)
            writer.append(point.tally)
        }
    }

    package static func read(from reader: inout WireReader) throws(WireError) -> [HistoryPoint] {
        try reader.list(max: MetricSeries.longSlotCount) { reader throws(WireError) in
            HistoryPoint(time: try reader.time(), tally: try reader.tally())
        }
    }
}
