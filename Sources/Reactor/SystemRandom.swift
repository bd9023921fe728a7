/// The system's random numbers, fit for secrets.
///
/// It replaces `SystemRandomNumberGenerator`, which is an empty struct. ThreadSanitizer inspects the address of every
/// `inout` argument, and an empty value has no valid address.
package struct SystemRandom: RandomNumberGenerator, Sendable {
    private var latest: UInt64 = 0

    package init() {}

    package mutating func next() -> UInt64 {
        latest = .random(in: .min ... .max)
        return latest
    }
}
