package import Reactor

/// The data of plots: up to 125 lines with a value for every ten seconds of the last hour. A pure core.
///
/// To keep more than an hour, save the minutes that `record` returns. After a restart, pass them to `restore`. Slots
/// follow the wall clock, so minutes recorded before a restart line up with later ones.
package struct Timeline: Sendable {
    /// The current value of a line.
    package struct Reading: Sendable {
        package let line: String
        package let value: Double
        package let merging: Merging

        package init(_ line: String, _ value: Double, _ merging: Merging = .average) {
            self.line = line
            self.value = value
            self.merging = merging
        }
    }

    /// How several values become one.
    package enum Merging: Sendable {
        case average
        case highest
    }

    /// The values of one minute.
    package struct Minute: Equatable, Sendable {
        /// Minutes since 1970.
        package let number: UInt64
        package let values: [Value]

        package struct Value: Equatable, Sendable {
            package let line: String
            package let value: Double

            package init(line: String, value: Double) {
                self.line = line
                self.value = value
            }
        }

        package init(number: UInt64, values: [Value]) {
            self.number = number
            self.values = values
        }
    }

    package static let linesMax = 250
    package static let step = Interval.seconds(10)
    package static let slotCount = 360
    private static let slotsPerMinute: UInt64 = 6

    private struct Line {
        /// A ring indexed by slot number. NaN: nothing was recorded.
        var values = [Double](repeating: .nan, count: slotCount)
        /// Values recorded in the current slot.
        var count = 0.0
        var merging = Merging.average
        /// The slot of the latest value.
        var usedIn: UInt64 = 0
    }

    private var lines: [String: Line] = [:]
    /// The number of the current slot.
    private var slot: UInt64 = 0

    package init() {}

    /// Returns the last complete minute when a new one begins. If the clock goes back, readings are ignored until it
    /// has caught up.
    package mutating func record(_ readings: [Reading], at time: WallTime) -> Minute? {
        let finished = advance(to: time.milliseconds / Self.step.milliseconds)
        guard time.milliseconds / Self.step.milliseconds == slot else { return finished }
        let index = Int(slot % UInt64(Self.slotCount))
        for reading in readings where reading.value.isFinite {
            guard hasRoom(for: reading.line) else { continue }
            var line = lines.removeValue(forKey: reading.line) ?? Line()
            line.merging = reading.merging
            line.usedIn = slot
            line.count += 1
            let former = line.values[index]
            if former.isNaN {
                line.values[index] = reading.value
            } else {
                switch reading.merging {
                case .average: line.values[index] += (reading.value - former) / line.count
                case .highest: line.values[index] = max(former, reading.value)
                }
            }
            lines[reading.line] = line
        }
        return finished
    }

    /// Adds minutes saved before a restart. Call it before `record`. Minutes older than an hour are ignored.
    package mutating func restore(_ minutes: [Minute], at time: WallTime) {
        slot = time.milliseconds / Self.step.milliseconds
        for minute in minutes {
            let slots = minute.number * Self.slotsPerMinute..<(minute.number + 1) * Self.slotsPerMinute
            for slot in slots where slot <= self.slot && slot + UInt64(Self.slotCount) > self.slot {
                for value in minute.values where hasRoom(for: value.line) {
                    lines[value.line, default: Line()].values[Int(slot % UInt64(Self.slotCount))] = value.value
                    lines[value.line]?.usedIn = slot
                }
            }
        }
    }

    private func hasRoom(for line: String) -> Bool { lines[line] != nil || lines.count < Self.linesMax }

    private mutating func advance(to next: UInt64) -> Minute? {
        guard next > slot else { return nil }
        // After a long pause the whole ring is out of date.
        let passed = min(next - slot, UInt64(Self.slotCount))
        let hasMinuteEnded = next / Self.slotsPerMinute > slot / Self.slotsPerMinute
        let finished = hasMinuteEnded ? minute(slot / Self.slotsPerMinute) : nil
        for name in lines.keys.sorted() {
            for slot in (next - passed + 1)...next { lines[name]?.values[Int(slot % UInt64(Self.slotCount))] = .nan }
            lines[name]?.count = 0
        }
        slot = next
        lines = lines.filter { $0.value.usedIn + UInt64(Self.slotCount) > next }
        return finished
    }

    /// The latest `count` minutes, at most 60, without empty ones. The last one has not ended yet.
    package func latestMinutes(_ count: UInt64) -> [Minute] {
        let end = slot / Self.slotsPerMinute + 1
        return (end - min(end, count)..<end).compactMap(minute)
    }

    private func minute(_ number: UInt64) -> Minute? {
        // Slots after the current one still hold the values of an hour ago.
        let slots = number * Self.slotsPerMinute..<min((number + 1) * Self.slotsPerMinute, slot + 1)
        let indexes = slots.map { Int($0 % UInt64(Self.slotCount)) }
        let values = lines.sorted { $0.key < $1.key }.compactMap { name, line -> Minute.Value? in
            let values = indexes.map { line.values[$0] }.filter { !$0.isNaN }
            guard !values.isEmpty else { return nil }
            switch line.merging {
            case .average: return Minute.Value(line: name, value: values.reduce(0, +) / Double(values.count))
            case .highest: return Minute.Value(line: name, value: values.max() ?? 0)
            }
        }
        return values.isEmpty ? nil : Minute(number: number, values: values)
    }

    /// The last hour up to the current slot, with lines sorted by name. Nil: nothing was recorded.
    package func lastHour(at time: WallTime) -> (from: WallTime, lines: [(name: String, values: [Double?])]) {
        let last = max(time.milliseconds / Self.step.milliseconds, slot)
        let first = last - min(last, UInt64(Self.slotCount - 1))
        let found = lines.sorted { $0.key < $1.key }.map { name, line in
            let values = (first...last).map { number -> Double? in
                let value = number > slot ? .nan : line.values[Int(number % UInt64(Self.slotCount))]
                return value.isNaN ? nil : value
            }
            return (name: name, values: values)
        }
        return (WallTime(milliseconds: first * Self.step.milliseconds), found)
    }
}
