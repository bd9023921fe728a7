import Reactor
import Synchronization

/// Random choices among the members of a structure.
enum Sampling {
    /// A negative count repeats members, so the size of the structure does not limit it.
    static let repeatsMax = 1 << 20

    /// Asking the system for each command would cost more than the command.
    private static let counter = Atomic<UInt64>(UInt64.random(in: .min ... .max))

    /// A secret number, for the salt of a structure.
    static func seed() -> UInt64 {
        var system = SystemRandom()
        return system.next()
    }

    /// Up to `wanted` different positions below `count`, or with a negative number exactly so many, with repeats.
    static func positions(_ wanted: Int, among count: Int) throws(CommandError) -> [Int] {
        guard count > 0 else { return [] }
        guard wanted >= -repeatsMax else { throw .outOfRange }
        guard wanted < count else { return Array(0..<count) }
        var generator = Generator()
        guard wanted >= 0 else { return (0 ..< -wanted).map { _ in Int.random(in: 0..<count, using: &generator) } }
        // Floyd's algorithm: one draw for each position, however many are taken already.
        var chosen = Set<Int>()
        for last in count - wanted..<count where !chosen.insert(.random(in: 0...last, using: &generator)).inserted {
            chosen.insert(last)
        }
        return chosen.shuffled(using: &generator)
    }

    /// SplitMix64 (Steele, Lea and Flood, 2014). Each one starts at another point of the sequence.
    private struct Generator: RandomNumberGenerator {
        private var state = Sampling.counter.wrappingAdd(0xD134_2543_DE82_EF95, ordering: .relaxed).newValue

        mutating func next() -> UInt64 {
            state &+= 0x9E37_79B9_7F4A_7C15
            var mixed = (state ^ state >> 30) &* 0xBF58_476D_1CE4_E5B9
            mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
            return mixed ^ mixed >> 31
        }
    }
}

/// The words of HRANDFIELD and ZRANDMEMBER behind the key.
struct SampleRequest {
    let count: Int
    /// Values or scores are wanted too.
    let isPaired: Bool

    init(_ arguments: Arguments, pairedBy option: StaticString) throws(CommandError) {
        count = try arguments.negatable(2)
        isPaired = arguments.count > 3
        guard !isPaired || (arguments.count == 4 && arguments.has(option, at: 3)) else { throw .syntax }
        guard !isPaired || abs(count) <= Int.max / 2 else { throw .outOfRange }
    }
}
