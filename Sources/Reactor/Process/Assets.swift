import CAssets

/// The files that Sources/C/CAssetData compiles into the program.
package enum Assets {
    /// In the order of the table. The dashboard's files begin with `page/`.
    package static let names: [String] = {
        var names: [String] = []
        while let asset = unsafe tribe_asset_at(names.count) {
            names.append(unsafe String(cString: asset.pointee.name))
        }
        return names
    }()

    package static func bytes(of name: String) -> [UInt8] {
        guard let index = names.firstIndex(of: name) else { preconditionFailure("no asset \(name)") }
        let asset = unsafe tribe_asset_at(index).pointee
        return unsafe Array(UnsafeBufferPointer(start: asset.bytes, count: asset.count))
    }
}
