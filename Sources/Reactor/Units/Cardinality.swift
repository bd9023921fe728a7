/// Estimates how many distinct items a HyperLogLog has seen.
///
/// The estimator is Otmar Ertl's ("New cardinality estimation algorithms for HyperLogLog sketches", 2017), which is
/// unbiased from zero to billions and needs no table of corrections.
package enum Cardinality {
    /// - Parameter ranks: the number of registers that hold each value, from 0 to the maximum rank.
    package static func estimate(ranks: ArraySlice<Int>, registers: Int) -> Double {
        let registers = Double(registers)
        var sum = registers * tau((registers - Double(ranks[ranks.count - 1])) / registers)
        for count in ranks.dropFirst().dropLast().reversed() { sum = (sum + Double(count)) / 2 }
        sum += registers * sigma(Double(ranks[0]) / registers)
        let halfOverLogarithmOfTwo = 0.721_347_520_444_481_7
        return halfOverLogarithmOfTwo * registers * registers / sum
    }

    /// Corrects for empty registers. Infinite when all are, which makes the estimate 0.
    private static func sigma(_ share: Double) -> Double {
        guard share < 1 else { return .infinity }
        var power = share
        var weight = 1.0
        var sum = share
        var previous = -1.0
        while sum != previous {
            power *= power
            previous = sum
            sum += power * weight
            weight += weight
        }
        return sum
    }

    /// Corrects for saturated registers.
    private static func tau(_ share: Double) -> Double {
        guard share > 0, share < 1 else { return 0 }
        var root = share
        var weight = 1.0
        var sum = 1 - share
        var previous = -1.0
        while sum != previous {
            root = root.squareRoot()
            previous = sum
            weight /= 2
            sum -= (1 - root) * (1 - root) * weight
        }
        return sum / 3
    }
}
