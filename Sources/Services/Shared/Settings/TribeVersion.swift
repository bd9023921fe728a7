/// The version of the program.
package enum TribeVersion {
    package static let text = "0.4.0"
    /// The version of Redis whose commands and words clients find here.
    package static let redis = "7.0.15"
}
