package import Reactor

/// Why a partition's file can't be used.
package enum JobStoreError: Error, Hashable, CustomStringConvertible {
    case database(DatabaseError)
    case file(path: String, reason: String)
    /// A later release wrote it. It is left alone.
    case laterVersion(Int)
    /// Another program's file, or that of another partition.
    case foreign
    /// Damage that SQLite would not notice, in words for the operator.
    case damaged(String)
    /// The file was damaged and has been renamed (job rule: damaged files).
    case setAside(String, cause: String? = nil)
    /// The file belonged to no log, or to one that an operator has given up, and has been renamed.
    case givenUp(String)
    /// The copy differed from the others, and has been renamed (job rule: divergence).
    case diverged(String)
    case missing
    /// A thread could not be started.
    case thread(String)

    package var description: String {
        switch self {
        case .database(let failure): failure.description
        case .file(let path, let reason): "\(path): \(reason)"
        case .laterVersion(let version): "a later release of Tribe wrote it (version \(version) of its tables)"
        case .foreign: "it isn't the job file of this partition"
        case .thread(let reason), .damaged(let reason): reason
        case .setAside(let path, let cause):
            "the file was damaged and is now \(path)" + (cause.map { " (\($0))" } ?? "")
        case .givenUp(let path): "the file is not a replica of the current jobs and is now \(path)"
        case .diverged(let path): "this replica differed from the others and is now \(path)"
        case .missing: "the file is missing"
        }
    }

    /// Advice for the operator.
    package var remedy: String {
        switch self {
        case .laterVersion: Self.upgrade
        case .database(let failure) where failure.kind == .tooNew: Self.upgrade
        case .database(let failure) where failure.kind == .busy: "stop the other program that has the file open"
        case .database, .file: "free disk space or repair the disk; the node keeps trying"
        case .foreign: "move the file out of the data directory"
        case .thread: "raise the limit of processes (ulimit -u, TasksMax)"
        case .setAside, .damaged:
            "check the disk. Another node sends a new replica; if none has one: tribe jobs salvage"
        case .diverged, .givenUp: "another node sends a new replica"
        case .missing: "restore a backup, or go on without its jobs: tribe jobs recover"
        }
    }

    private static let upgrade = "run that release or a newer one; the file is undamaged and was left as it is"

    package var isDamage: Bool {
        switch self {
        case .database(let failure): failure.kind == .corrupt
        case .damaged: true
        case .file, .laterVersion, .foreign, .setAside, .givenUp, .diverged, .missing, .thread: false
        }
    }

    /// Runs `body`, and converts database and file errors to `JobStoreError`.
    static func catching<Value>(_ body: () throws -> Value) throws(JobStoreError) -> Value {
        do {
            return try body()
        } catch let failure as DatabaseError {
            throw .database(failure)
        } catch let failure as HostFile.Failure {
            throw .file(path: failure.path, reason: failure.reason)
        } catch let failure as JobStoreError {
            throw failure
        } catch {
            preconditionFailure("\(error)")
        }
    }
}
