package import Cluster
package import Reactor
package import Web

/// One service's part of a backup that is being written. Used on the first loop.
package protocol BackupSource: AnyObject {
    /// Delivers the next block, or nil after the last one. Calls never overlap.
    func next(completion: @escaping (Result<BackupBlock?, Problem>) -> Void)
}

/// One service's part of a restore. Used on the first loop, one call at a time; a problem ends the restore.
package protocol RestoreSink: AnyObject {
    /// Gets every block, from the header to the end, and acts on those that concern it.
    func restoreBlock(_ block: BackupBlock, completion: @escaping (Problem?) -> Void)

    /// Called once all sinks have taken the end block, so the restored job files are in force.
    func finish(completion: @escaping (Problem?) -> Void)

    /// The restore is over, finished or not.
    func close()

    /// Adds its figures to the answer.
    func write(to json: inout JSONWriter)
}

extension RestoreSink {
    package func finish(completion: @escaping (Problem?) -> Void) { completion(nil) }
    package func close() {}
}

extension RegistryView {
    /// Each restore writes this key at its end, which also ends `jobs.awaitRestore`.
    package static let restoreKey = "state/restored"
    /// Each finished backup writes this key.
    package static let backupKey = "state/backup"
    /// Written when a node first sees `alerts.backupEvery`.
    package static let backupsExpectedKey = "state/backups-expected"

    /// True from the first start of a copied cluster until `tribe jobs resume` sets it to false. The record's reason
    /// is an `AddressChange` if `SavedRoster.copied` has found the copy, and otherwise empty.
    package static let copiedKey = "state/copied"

    package var isCopied: Bool { self[Self.copiedKey]?.value == Array("true".utf8) }

    /// The record of `copiedKey`, if it is true and the roster in force does not refute it.
    package func copyMark(under roster: Roster) -> RegistryRecord? {
        guard isCopied, let mark = self[Self.copiedKey] else { return nil }
        return AddressChange(mark.reason)?.isUndone(in: roster) == true ? nil : mark
    }

    package var lastRestore: RegistryRecord? { self[Self.restoreKey] }
    package var lastBackup: WallTime? { self[Self.backupKey]?.version.wall }
}
