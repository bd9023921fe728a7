/// The version of the program.
package enum TribeVersion {
    package static let text = "0.5.0"
    /// The version of Redis whose commands and words clients find here. Below 7.4, libraries silently give hash
    /// fields no deadline. Sources/C/CLua/redis.c has it too.
    package static let redis = "7.4.0"
}
