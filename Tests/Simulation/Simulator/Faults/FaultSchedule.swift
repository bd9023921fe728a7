import TestSupport

/// The faults of one run, drawn from its seed.
///
/// A run has three parts: it forms undisturbed, suffers, and heals. All faults end by `healing`; what they left behind
/// (wrong clocks, stopped processes) is put right then, and the rest of the run is for convergence and calm.
package struct FaultSchedule: Sendable {
    package var faults: [Fault]

    /// Milliseconds since the simulation began.
    package static let beginning: UInt64 = 15_000
    package static let healing: UInt64 = 250_000
    package static let end: UInt64 = 310_000

    package static let countRange = 10...20
    package static let familiesMin = 4

    package init(_ faults: [Fault]) {
        self.faults = faults
    }

    /// `machines`: how many are in service from the start; the roster edits may add the `spares`.
    package init(seed: UInt64, machines: Int, families: [Fault.Family] = Fault.Family.allCases) {
        var random = SeededRandom(seed: seed, for: .schedule)
        // Few kinds a run, so that they meet each other more than once; but at least four.
        let shuffled = families.shuffled(using: &random)
        let kinds = Int.random(in: min(Self.familiesMin, families.count)...min(9, families.count), using: &random)
        let chosen = Array(shuffled.prefix(kinds))
        let count = chosen.isEmpty ? 0 : Int.random(in: Self.countRange, using: &random)
        faults = []
        for index in 0..<count {
            // Each of the chosen kinds comes once; the rest is chance.
            let family = index < chosen.count ? chosen[index] : chosen.randomElement(using: &random)!
            faults.append(Self.draw(family, machines: machines, using: &random))
        }
        if families.contains(.roster), families.contains(.disk), families.contains(.power) {
            faults += Self.haste(machines: machines, using: &random)
        }
        faults.sort { $0.start < $1.start }
    }

    /// Pauses that end before a node is given up, one at a time, and nothing else.
    static func shortPauses(seed: UInt64, machines: Int) -> FaultSchedule {
        var random = SeededRandom(seed: seed, for: .schedule)
        return FaultSchedule(
            stride(from: beginning, to: healing - 10_000, by: 12_000).map { start in
                Fault(
                    start: start + .random(in: 0...2_000, using: &random),
                    duration: .random(in: 50...1_500, using: &random),
                    kind: .pause(Int.random(in: 0..<machines, using: &random)))
            })
    }

    /// Handovers that one of three nodes hears of late, so that it is removed while its read lease holds. Its paths
    /// are slow, but fast enough for a lease. For the second half it cannot reach one of the others at all.
    static func slowCopy(seed: UInt64) -> FaultSchedule {
        var random = SeededRandom(seed: seed, for: .schedule)
        let order = [0, 1, 2].shuffled(using: &random)
        let (slow, middle, duration) = (order[0], (beginning + healing) / 2, healing - beginning)
        let delays = order[1...].map { other in
            Fault(start: beginning, duration: duration, kind: .delay(Fault.Pair(slow, other), milliseconds: 60))
        }
        let cut = Fault(start: middle, duration: healing - middle, kind: .cutLink(Fault.Pair(slow, order[1])))
        let stops = stride(from: beginning + 5_000, to: healing - 10_000, by: 12_000).map { start in
            Fault(start: start + .random(in: 0...1_000, using: &random), duration: 5_000, kind: .stop(order[2]))
        }
        return FaultSchedule((delays + [cut] + stops).sorted { $0.start < $1.start })
    }

    /// The same with clocks that are never further apart than nodes take for possible (cache rule: clock skew): beyond
    /// it who writes last is decided by the clocks.
    func withCloseClocks() -> FaultSchedule {
        var ahead: [Int: Int64] = [:]
        return FaultSchedule(
            faults.map { fault in
                let kind: Fault.Kind
                switch fault.kind {
                case .clockJump(let machine, let milliseconds):
                    let goal = milliseconds % 200
                    kind = .clockJump(machine, milliseconds: goal - ahead[machine, default: 0])
                    ahead[machine] = goal
                case .drift(let machine, let parts): kind = .drift(machine, partsInAMillion: parts / 50)
                default: return fault
                }
                return Fault(start: fault.start, duration: fault.duration, kind: kind)
            })
    }

    /// For a group that is whole again within a second: every other seed adds a storm of short faults. Only one disk is
    /// lost at a time, as a second one before the first is made good is the end of a group of three.
    package static func forGroups(seed: UInt64, machines: Int, families: [Fault.Family]) -> FaultSchedule {
        var schedule = FaultSchedule(seed: seed, machines: machines, families: families)
        if seed % 2 == 0 { schedule.faults += storm(seed: seed, machines: machines, families: families) }
        schedule.faults.sort { $0.start < $1.start }
        var wipedUntil: UInt64 = 0
        schedule.faults = schedule.faults.map { fault in
            guard case .wipe(let machine) = fault.kind else { return fault }
            let isFirst = fault.start > wipedUntil
            if isFirst { wipedUntil = fault.start + fault.duration + wipeGap }
            return isFirst ? fault : Fault(start: fault.start, duration: fault.duration, kind: .crash(machine))
        }
        return schedule
    }

    private static let wipeGap: UInt64 = 60_000

    private static func storm(seed: UInt64, machines: Int, families: [Fault.Family]) -> [Fault] {
        var random = SeededRandom(seed: seed, for: .schedule, index: 1)
        var faults: [Fault] = []
        var start = beginning
        while start < healing - 5_000, let family = families.randomElement(using: &random) {
            let duration = UInt64.random(in: 20...2_000, using: &random)
            let kind = kind(of: family, machines: machines, using: &random)
            switch family {
            case .power:
                // The whole building: what is on no disk is nowhere.
                faults += (0..<machines).map { Fault(start: start, duration: duration, kind: .powerCut($0)) }
            case .reset, .clock, .roster: faults.append(Fault(start: start, duration: 0, kind: kind))
            case .loss, .delay, .oneWay, .link, .split, .crash, .wipe, .stop, .pause, .suspend, .starve, .drift, .disk:
                faults.append(Fault(start: start, duration: duration, kind: kind))
            }
            start += .random(in: 200...5_000, using: &random)
        }
        return faults
    }

    /// Now and then what chance would hardly bring together: a roster arrives where the disk is slow, and the power
    /// fails before it is kept.
    private static func haste(machines: Int, using random: inout SeededRandom) -> [Fault] {
        guard random.happens(permille: 150) else { return [] }
        let order = Array(0..<machines).shuffled(using: &random)
        let start = UInt64.random(in: beginning...healing - 20_000, using: &random)
        return [
            Fault(start: start, duration: 15_000, kind: .slowDisk(order[1], milliseconds: 3_000)),
            Fault(start: start + 1_000, duration: 0, kind: .roster(.conflict(first: order[0], second: order[0]))),
            Fault(
                start: start + .random(in: 1_500...3_500, using: &random), duration: 500, kind: .powerCut(order[1])),
        ]
    }

    private static func draw(_ family: Fault.Family, machines: Int, using random: inout SeededRandom) -> Fault {
        let duration = duration(of: family, using: &random)
        // Some last until the healing, so that it has something to heal.
        let isLast = random.happens(permille: 150)
        let start = isLast ? healing - duration : .random(in: beginning...(healing - duration), using: &random)
        return Fault(
            start: start, duration: duration, kind: kind(of: family, machines: machines, using: &random))
    }

    /// Short ones are there to be survived without a word, long ones to be noticed.
    private static func duration(of family: Fault.Family, using random: inout SeededRandom) -> UInt64 {
        switch family {
        case .reset, .clock, .roster: return 0
        case .pause, .suspend:
            let ranges: [ClosedRange<UInt64>] = [50...900, 900...3_000, 3_000...20_000]
            return .random(in: ranges.randomElement(using: &random)!, using: &random)
        case .crash, .power, .wipe, .stop:
            let ranges: [ClosedRange<UInt64>] = [50...900, 900...5_000, 5_000...40_000]
            return .random(in: ranges.randomElement(using: &random)!, using: &random)
        case .loss, .delay, .oneWay, .link, .split, .starve, .drift, .disk:
            let ranges: [ClosedRange<UInt64>] = [300...3_000, 3_000...15_000, 15_000...60_000]
            return .random(in: ranges.randomElement(using: &random)!, using: &random)
        }
    }

    private static func kind(
        of family: Fault.Family, machines: Int, using random: inout SeededRandom
    ) -> Fault.Kind {
        let order = Array(0..<machines).shuffled(using: &random)
        let pair = Fault.Pair(order[0], order[1])
        switch family {
        case .loss:
            return .loss(Bool.random(using: &random) ? pair : nil, permille: .random(in: 10...400, using: &random))
        case .delay:
            return .delay(Bool.random(using: &random) ? pair : nil, milliseconds: .random(in: 5...400, using: &random))
        case .reset: return .reset(pair)
        case .oneWay: return .cutOneWay(from: order[0], to: order[1])
        case .link: return .cutLink(pair)
        case .split: return .split(order.prefix(.random(in: 1..<machines, using: &random)).sorted())
        case .crash: return .crash(order[0])
        case .power: return .powerCut(order[0])
        case .wipe: return .wipe(order[0])
        case .stop: return .stop(order[0])
        case .pause: return .pause(order[0])
        case .suspend: return .suspend(order[0])
        case .starve: return .starve(order[0], milliseconds: .random(in: 10...800, using: &random))
        case .clock:
            let size: Int64 = [300, 2_000, 60_000, 3_600_000].randomElement(using: &random)!
            return .clockJump(order[0], milliseconds: .random(in: -size...size, using: &random))
        case .drift: return .drift(order[0], partsInAMillion: .random(in: -20_000...20_000, using: &random))
        case .disk: return .slowDisk(order[0], milliseconds: .random(in: 20...2_000, using: &random))
        case .roster:
            switch Int.random(in: 0..<5, using: &random) {
            case 0, 1: return .roster(.add(editor: order[0]))
            case 2: return .roster(.remove(editor: order[0]))
            case 3: return .roster(.conflict(first: order[0], second: order[1]))
            default: return .roster(.forgetGeneration(editor: order[0]))
            }
        }
    }
}
