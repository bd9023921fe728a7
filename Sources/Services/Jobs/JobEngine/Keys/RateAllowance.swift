import Reactor

/// The part of a key's rate that is neither spent nor reserved (job rule: costs). A pure value, made for one moment.
struct RateAllowance {
    private let whole: Int
    /// Below zero after a rate was lowered, or with a job that costs more than the whole.
    private var left: Int

    /// No sum of costs comes near it.
    static let unlimited = RateAllowance(whole: .max / 2, left: .max / 2)

    var isOverdrawn: Bool { left < 0 }

    /// A job that costs more than the whole rate runs once nothing else counts against that.
    func covers(_ cost: Int) -> Bool { cost <= left || left == whole }

    mutating func reserve(_ cost: Int) { left -= cost }

    mutating func release(_ cost: Int) { left += cost }
}

extension RateAllowance {
    init(_ rate: JobRate?, _ window: RateWindow, at time: WallTime) {
        self = rate.map { RateAllowance(whole: $0.count, left: $0.count - window.used(at: time)) } ?? .unlimited
    }
}
