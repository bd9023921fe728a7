import CAssets

/// The files that Sources/C/CAssets compiles into the program.
package enum Assets {
    package static func bytes(of name: String) -> [UInt8] {
        guard let asset = unsafe tribe_asset_named(name)?.pointee else { preconditionFailure("no asset \(name)") }
        return unsafe Array(UnsafeBufferPointer(start: asset.bytes, count: asset.count))
    }
}
