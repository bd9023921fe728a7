import ArgumentParser
import Reactor

/// What `tribe import` and `tribe export` do with the keys that only their target has.
struct ExtraKeysOptions: ParsableArguments {
    @Flag(help: "Delete the keys that only the target has, such as those that ended after an earlier run.")
    var deleteExtra = false

    @Flag(help: "Keep the keys that only the target has, and exit with 0 all the same.")
    var keepExtra = false

    @Flag(help: "Do not ask before deleting.")
    var yes = false

    func validate() throws {
        if deleteExtra, keepExtra { throw ValidationError("give --delete-extra or --keep-extra, not both") }
    }

    var treatment: ImportRun.Extras {
        guard deleteExtra else { return .keep }
        return !yes && HostProcess.isTerminal(descriptor: 0) ? .ask : .delete
    }

    /// Throws unless the target matches the source. With exit code 0 a script would go on, and jobs that have finished
    /// since an earlier run would run again.
    func requireMatch(in report: ImportReport) throws {
        guard keepExtra || report.extraCount == 0 else {
            let message =
                "the target \(report.extraCount == nil ? "may have" : "has") keys that the source lacks. If any "
                + "belong to another application, add --keep-extra. If all are left over from an earlier run, such as "
                + "finished jobs, --delete-extra deletes them, up to a million in a run"
            throw CommandFailure(kind: .negative, message: message)
        }
        guard report.differentCount == 0 else { throw ExitCode(CommandFailure.Kind.negative.rawValue) }
    }
}
