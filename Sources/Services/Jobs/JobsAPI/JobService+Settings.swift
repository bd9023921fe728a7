package import Settings

// The job service's rows of the settings table.
extension JobService {
    package static let settings: [Setting] = [
        Setting(
            "jobPartitions", \.jobPartitions, .number(1...256), .fixed,
            """
            Files that all queues are divided into. More files spread queues over more nodes, but share fewer disk \
            syncs.
            """),
        Setting(
            "jobs.payloadMax", \.jobs.payloadMax, .size(1...64 << 20), .live,
            "Largest payload of a job. Each MiB beyond the first adds 40 ms to the wait for a silent leader."),
        Setting(
            "jobs.awaitRestore", \.jobs.awaitsRestore, .boolean, .live,
            "Take no jobs and serve no durable database until a backup has been restored into this cluster."),
        Setting(
            "jobs.retention.count", \.jobs.retentionCount, .number(0...100_000_000), .live,
            "Finished jobs that a queue keeps. The first of the three limits to be reached applies."),
        Setting("jobs.retention.age", \.jobs.retentionAge, .time(), .live, "How long a queue keeps finished jobs."),
        Setting(
            "jobs.retention.bytes", \.jobs.retentionBytes, .size(0...1 << 50), .live,
            "Disk space for the finished jobs of a queue."),
        Setting(
            "jobs.memory", \.jobs.memory, .size(NodeSettings.memoryMin...NodeSettings.memoryMax, share: true), .live,
            "Memory for caching the job files. More helps with many long queues."),
        Setting(
            "jobs.diskReserve", \.jobs.diskReserve, .size(0...1 << 50), .live,
            "Disk space that jobs leave free. Below it, new jobs get 503; workers can still finish theirs."),
        Setting(
            "jobs.push.keysFile", \.jobs.pushKeysFile, .optionalPath, .live, is: .privateFile,
            "File with the key that signs pushes (`whsec_…`), and during a rotation the next one. Push needs it."),
        Setting(
            "jobs.push.allow", \.jobs.pushAllow, .networks, .live,
            "Private networks that pushes may reach. Each one gives publishers access to your own machines."),
    ]
}
