import Cluster
import Logging
import Reactor

/// The registry's file. Changes that come while it is being written go together into the next writing. Used on the
/// first loop.
final class RegistryStore {
    private let path: String
    private var isWriting = false
    /// To be told of the next writing.
    private var waiting: [(String?) -> Void] = []
    /// Whether `load` has set the file aside.
    private(set) var wasUnreadable = false

    init(path: String) {
        self.path = path
    }

    /// Nil: there is none yet. One that cannot be read is set aside. Blocking, for the start.
    func load(_ logger: Logger) -> (Registry, ChangeLog)? {
        guard HostFile.status(of: path) != nil else { return nil }
        let now = UInt64(max(0, HostProcess.wallMilliseconds))
        if let bytes = try? HostFile.contents(of: path, bytesMax: RegistryFile.bytesMax),
            let kept = try? RegistryFile.read(bytes, now: now)
        {
            return kept
        }
        wasUnreadable = true
        HostFile.rename(path, to: path + ".unreadable")
        logger.error(
            "the registry cannot be read and was set aside: settings of breakers and alerts come from other nodes",
            metadata: ["file": "\(path).unreadable", "fix": "on a single node, add and revoke tokens again"])
        return nil
    }

    /// Writes what `current` returns when the disk is free. `completion` is called on `loop` when that is on disk, or
    /// with the reason why it is not.
    func save(
        on loop: EventLoop, _ current: @escaping () -> (Registry, ChangeLog),
        completion: @escaping (_ failure: String?) -> Void
    ) {
        waiting.append(completion)
        if !isWriting { write(on: loop, current) }
    }

    private func write(on loop: EventLoop, _ current: @escaping () -> (Registry, ChangeLog)) {
        isWriting = true
        let told = waiting
        waiting = []
        let ((registry, changes), path) = (current(), path)
        loop.offload {
            do throws(HostFile.Fault) {
                try HostFile.replace(path, with: RegistryFile.write(registry, changes))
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
