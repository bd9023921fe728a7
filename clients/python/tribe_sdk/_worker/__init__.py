"""The worker: a supervisor, and the runners that it starts.

One call into C can hold the GIL for longer than a lease, and a thread cannot be killed. So the supervisor runs no code
of the application. It leases, renews and settles jobs, and ends runners that do not stop. Runners are fresh processes,
each with a process group of its own, that import the application and call its handlers.

The two exchange lines of JSON, each an object with a `kind`:

    runner to supervisor    hello (types, queues, schedules, settings), ended (number, ending, pause), logged (number),
                            lost (number, is_cancelled), files (paths)
    supervisor to runner    run (number, job), abort (number, ending), log (number, job, error), relay, wind_down, exit

A run goes by a number of its own, because a job can come back from a wait before its last run has unwound. `log` passes
on the failure of a run whose runner has died, and has numbers of its own. With `--reload`, `files` names the
modules that a runner has loaded. `lost` says that a node has refused a run's progress, because its lease has ended.
`relay` has a runner send the rows of the application's outboxes from then on.
"""
