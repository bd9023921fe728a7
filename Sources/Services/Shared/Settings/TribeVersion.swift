/// The version of the program.
package enum TribeVersion {
    package static let text = "0.13.0"
    /// The Redis version that is reported to clients. Below 7.4, libraries silently skip setting expiry on hash fields.
    /// Sources/C/CLua/redis.c has it too.
    package static let redis = "7.4.0"
}
