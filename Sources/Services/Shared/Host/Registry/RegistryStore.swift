import Cluster
import Logging
import Reactor

/// The registry's file. Changes that arrive during a write are batched into the next one. Used on the first loop.
final class RegistryStore {
    private let path: String
    private var isWriting = false
    /// Completions that wait for the next write.
    private var waiting: [(String?) -> Void] = []
    /// Whether this start or an earlier one has found the file damaged or deleted, and nothing has made up for it.
    private(set) var isLost = false

    init(path: String) {
        self.path = path
    }

    /// An empty file that tells a deleted registry from one that was never written.
    private var marker: String { path + ".expected" }

    /// `marker` gets this name with the loss, since a new registry would hide the loss from the next start.
    private var lossMarker: String { Self.lossMarker(of: path) }

    static func lossMarker(of path: String) -> String { path + ".lost" }

    private var wasWritten: Bool { HostFile.status(of: path) != nil || HostFile.status(of: marker) != nil }

    /// What `load` would make of `isLost`. False for a user who cannot look into the folder.
    var wouldBeLost: Bool { HostFile.status(of: lossMarker) != nil || (wasWritten && read() == nil) }

    private func read() -> (Registry, ChangeLog)? {
        try? RegistryFile.read(HostFile.contents(of: path, bytesMax: RegistryFile.bytesMax), now: WallClock.now)
    }

    /// Returns nil if the file is missing or unreadable, and sets an unreadable one aside. Blocks, so call it only at
    /// startup.
    func load(_ logger: Logger) -> (Registry, ChangeLog)? {
        isLost = !HostFile.isMissing(lossMarker)
        guard wasWritten else { return nil }
        if let kept = read() {
            Self.create(marker)
            return kept
        }

        isLost = true
        let isMissing = HostFile.isMissing(path)
        logger.error(
            "the registry \(isMissing ? "is missing" : "cannot be read"): no token works until it is replaced",
            metadata: ["file": "\(path)"])
        // Without the marker, the damaged file has to stay as the evidence.
        Self.create(marker)
        guard (try? HostFile.move(marker, to: lossMarker)) != nil else { return nil }
        if !isMissing { HostFile.rename(path, to: path + ".unreadable") }
        return nil
    }

    /// Other nodes have replaced the registry. The marker goes once their records are on disk.
    func noteRecovery(on loop: EventLoop, _ current: @escaping () -> (Registry, ChangeLog)) {
        isLost = false
        save(on: loop, current) { [lossMarker] failure in
            if failure == nil { loop.offload({ HostFile.remove(lossMarker) }, completion: {}) }
        }
    }

    /// Writes the result of `current` once any write in progress has ended. `completion` is called on `loop` when the
    /// data is on disk, or with the reason for the failure.
    func save(
        on loop: EventLoop, _ current: @escaping () -> (Registry, ChangeLog),
        completion: @escaping (_ failure: String?) -> Void
    ) {
        waiting.append(completion)
        if !isWriting { write(on: loop, current) }
    }

    /// Blocks, so call it only at startup.
    func saveNow(_ registry: Registry, _ changes: ChangeLog) throws(HostFile.Failure) {
        try HostFile.replace(path, with: RegistryFile.write(registry, changes))
    }

    /// The registry is safe without the marker, so a failure only leaves it to the next write.
    private static func create(_ marker: String) {
        if HostFile.isMissing(marker) { try? HostFile.replace(marker, with: []) }
    }

    private func write(on loop: EventLoop, _ current: @escaping () -> (Registry, ChangeLog)) {
        isWriting = true
        let told = waiting
        waiting = []
        let (registry, changes) = current()
        let path = path

        loop.offload { [marker] in
            do throws(HostFile.Failure) {
                try HostFile.replace(path, with: RegistryFile.write(registry, changes))
                Self.create(marker)
                return String?.none
            } catch {
                return "\(error)"
            }
        } completion: { [self] failure in
            isWriting = false
            if !waiting.isEmpty { write(on: loop, current) }
            for completion in told { completion(failure) }
        }
    }
}
