import Cluster
package import Reactor

// `tribe init` prepares the folder of a stopped node for the cluster that it founds or joins. All of this blocks.
extension DataDirectory {
    /// Makes the data of a stopped node the beginning of `cluster`, so that it is served without waiting for peers.
    /// Leaves the folder of a running node alone.
    package static func found(_ cluster: String, at folder: String) {
        let lockFile = "\(folder)/lock"
        // A new lock file would belong to root, and shut the service out.
        guard !HostFile.isMissing(lockFile), let lock = try? FileLock(path: lockFile) else { return }
        withExtendedLifetime(lock) {
            guard let saved = readRoster(in: folder), saved.cluster != cluster else { return }
            HostFile.rename("\(folder)/roster", to: "\(folder)/roster.foreign")
            HostFile.remove(renameMarker(in: folder))
        }
    }

    /// Whether the folder was last used under another cluster name or by a single node, as in a machine image. A node
    /// that joins `cluster` must not start from it.
    package static func isFromElsewhere(_ folder: String, than cluster: String) -> Bool {
        // After `found`, the folder has no roster until its node starts.
        guard let saved = readRoster(in: folder) else {
            return HostFile.isMissing("\(folder)/roster") && HostFile.status(of: "\(folder)/roster.foreign") != nil
        }
        return saved.cluster != cluster || saved.nodes.count == 1
    }

    /// Renames the folder, and returns its new name. Throws while a node uses it.
    package static func moveAside(_ path: String) throws(HostFile.Failure) -> String {
        var folder = path
        while folder.count > 1, folder.hasSuffix("/") { folder.removeLast() }
        guard let lock = try FileLock(path: "\(folder)/lock") else {
            throw HostFile.Failure(path: folder, reason: "a running node has other data here: stop it first")
        }
        defer { withExtendedLifetime(lock) {} }

        var other = folder + ".before-join"
        var number = 1
        while HostFile.status(of: other) != nil {
            number += 1
            other = "\(folder).before-join-\(number)"
        }
        do throws(HostFile.Failure) {
            // With the slash, a symbolic link is refused as a mount point is. The node would start on another disk.
            try HostFile.move(folder + "/", to: other)
        } catch {
            let reason = "it has other data, and cannot be renamed (\(error.reason)): move its files out"
            throw HostFile.Failure(path: folder, reason: reason)
        }
        return other
    }

    private static func readRoster(in folder: String) -> Roster? {
        try? RosterText.read(HostFile.contents(of: "\(folder)/roster", bytesMax: RosterText.bytesMax))
    }
}
