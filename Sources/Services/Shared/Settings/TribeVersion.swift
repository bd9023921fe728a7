/// The version of the program.
package enum TribeVersion {
    package static let text = "0.12.0"
    /// The release that this one works beside, and can go back to.
    package static var previous: String { "0.\((Int(text.split(separator: ".")[1]) ?? 1) - 1).0" }
    /// The Redis version that is reported to clients. Below 7.4, libraries silently skip setting expiry on hash fields.
    /// Sources/C/CLua/redis.c has it too.
    package static let redis = "7.4.0"
}
