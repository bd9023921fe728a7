/// When what has been done to the cluster excuses something. From the schedule alone, so that a shorter one excuses
/// less.
struct CacheTroubles {
    private struct Span {
        let from: UInt64
        let to: UInt64
    }

    private var splits: [Span] = []
    /// All that calls for copies to be made or compared: not a pause that ends before the node is given up.
    private var all: [Span] = []
    /// The times at which two nodes or more were in trouble, or had not been repaired yet.
    private var doubles: [Span] = []
    private var rosterChanges: [Span] = []
    private let machines: Int
    /// Since when clocks may be too far apart.
    private var clocksApart: UInt64?

    /// Until a cluster has found together after its paths were cut.
    private static let aftermath: UInt64 = 15_000

    /// Until copies are filled again and compared: `fillAfter`, `compareInterval` and what it takes.
    private static let repair: UInt64 = 45_000
    private static let shortPause: UInt64 = 1_500

    /// Milliseconds between two clocks, beyond which the later of two writes may have the lower version.
    private static let clocksMax: Int64 = 450

    init(_ schedule: FaultSchedule, machines: Int) {
        var ahead: [Int: Int64] = [:]
        self.machines = machines
        doubles = Self.doubles(schedule)
        splits = Self.lonelinesses(schedule, machines: machines)
        for fault in schedule.faults {
            let span = Span(from: fault.start, to: fault.start + fault.duration + Self.aftermath)
            if !Self.isShortPause(fault) {
                all.append(Span(from: fault.start, to: fault.start + fault.duration + Self.repair))
            }
            switch fault.kind {
            case .loss, .delay, .cutOneWay, .cutLink, .split: splits.append(span)
            case .clockJump(let machine, let milliseconds): ahead[machine, default: 0] += milliseconds
            case .drift(let machine, let parts):
                ahead[machine, default: 0] += parts * Int64(fault.duration) / 1_000_000
            case .roster: rosterChanges.append(span)
            case .reset, .crash, .powerCut, .wipe, .stop, .pause, .suspend, .starve, .slowDisk: break
            }
            let (first, last) = (min(0, ahead.values.min() ?? 0), max(0, ahead.values.max() ?? 0))
            if last - first > Self.clocksMax { clocksApart = clocksApart ?? fault.start }
        }
    }

    /// A primary that is slow or cut off removes its copies, so it takes no second fault to leave the only complete
    /// copy out of reach. A lone crash or stop must cost nothing.
    private static func doubles(_ schedule: FaultSchedule) -> [Span] {
        let spans = schedule.faults.map { Span(from: $0.start, to: $0.start + $0.duration + repair) }
        return zip(schedule.faults, spans).filter { fault, span in
            ![.crash, .power, .wipe, .stop, .pause, .suspend].contains(fault.family)
                || spans.count { $0.from <= span.to && $0.to >= span.from } > 1
        }.map(\.1)
    }

    /// Whether a primary may have to hide or clear entries. While the cluster forms, it cannot know that it is new.
    func mayForget(at time: SimulatedTime) -> Bool {
        time.milliseconds < CacheClients.beginning || machines < 3 || areClocksApart(at: time)
            || doubles.contains { $0.from <= time.milliseconds && $0.to + 60_000 >= time.milliseconds }
    }

    func mayHaveTwoMajorities(from: SimulatedTime, to: SimulatedTime) -> Bool {
        machines < 3 || rosterChanges.contains { $0.from <= to.milliseconds && $0.to >= from.milliseconds }
    }

    /// When all nodes but one stood still, which that one cannot tell from being cut off.
    private static func lonelinesses(_ schedule: FaultSchedule, machines: Int) -> [Span] {
        let halts = schedule.faults.compactMap { fault -> (machine: Int, span: Span)? in
            switch fault.kind {
            case .pause(let machine), .suspend(let machine):
                (machine, Span(from: fault.start, to: fault.start + fault.duration))
            default: nil
            }
        }
        return halts.map(\.span).compactMap { span in
            let halted = halts.filter { $0.span.from <= span.from && $0.span.to >= span.from }
            guard Set(halted.map(\.machine)).count >= machines - 1 else { return nil }
            return Span(from: span.from, to: span.to + aftermath)
        }
    }

    /// Whether nodes may not have heard each other, at any time between.
    func wasSplit(from: SimulatedTime, to: SimulatedTime) -> Bool {
        splits.contains { $0.from <= to.milliseconds && $0.to >= from.milliseconds }
    }

    /// Whether what was written on the other side of a cut may be arriving: until everybody has dialled again.
    func mayBeArriving(at time: SimulatedTime) -> Bool {
        splits.contains { $0.from <= time.milliseconds && $0.to + 5_000 >= time.milliseconds + Self.aftermath }
    }

    /// Entries that comparisons may send: each fault can have every partition filled once more, on two nodes.
    func movesMax(partitions: Int) -> UInt64 {
        UInt64(2 * (all.count + 1) * partitions * (CacheLayout.firmKeys + CacheLayout.spareKeys))
    }

    private static func isShortPause(_ fault: Fault) -> Bool {
        if case .pause = fault.kind { fault.duration <= shortPause } else { false }
    }

    /// Whether nothing has been wrong for so long that all copies are made.
    func areOver(at time: SimulatedTime) -> Bool {
        time.milliseconds > FaultSchedule.beginning
            && !all.contains { $0.from <= time.milliseconds && $0.to >= time.milliseconds }
    }

    func areClocksApart(at time: SimulatedTime) -> Bool {
        clocksApart.map { time.milliseconds >= $0 } ?? false
    }
}
