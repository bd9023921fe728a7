import Cluster
import Logging
import Reactor

/// The registry's file. Changes that arrive during a write are batched into the next one. Used on the first loop.
final class RegistryStore {
    private let path: String
    private var isWriting = false
    /// Completions that wait for the next write.
    private var waiting: [(String?) -> Void] = []
    /// Whether `load` has found the file damaged or deleted.
    private(set) var wasUnreadable = false

    init(path: String) {
        self.path = path
    }

    /// An empty file that tells a deleted registry from one that was never written.
    private var marker: String { path + ".expected" }

    /// Returns nil if the file is missing or unreadable, and sets an unreadable one aside. Blocks, so call it only at
    /// startup.
    func load(_ logger: Logger) -> (Registry, ChangeLog)? {
        guard HostFile.status(of: path) != nil || HostFile.status(of: marker) != nil else { return nil }
        let now = WallClock.now
        if let bytes = try? HostFile.contents(of: path, bytesMax: RegistryFile.bytesMax),
            let kept = try? RegistryFile.read(bytes, now: now)
        {
            Self.create(marker)
            return kept
        }

        wasUnreadable = true
        HostFile.remove(marker)
        guard !HostFile.isMissing(path) else {
            logger.error(
                "the registry is missing: settings of breakers and alerts come from other nodes",
                metadata: ["file": "\(path)", "fix": "on a single node, add and revoke tokens again"])
            return nil
        }
        HostFile.rename(path, to: path + ".unreadable")
        logger.error(
            "the registry cannot be read and was set aside: settings of breakers and alerts come from other nodes",
            metadata: ["file": "\(path).unreadable", "fix": "on a single node, add and revoke tokens again"])
        return nil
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
    func saveNow(_ registry: Registry, _ changes: ChangeLog) throws(HostFile.Fault) {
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
            do throws(HostFile.Fault) {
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
