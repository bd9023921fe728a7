import Host
import Web

// The response schemas of the cluster routes.

extension OpenAPIComponent {
    static let member = OpenAPIComponent("Member") { memberSchema }
    static let clusterState = OpenAPIComponent("ClusterState") { clusterSchema }
    static let partitions = OpenAPIComponent("Partitions") { partitionsSchema }
    static let drain = OpenAPIComponent("Drain") { drainSchema }
    static let partition = OpenAPIComponent("Partition") { partitionSchema }
    static let clusterStatus = OpenAPIComponent("ClusterStatus") { clusterStatusSchema }
    static let nodeStatus = OpenAPIComponent("NodeStatus") { nodeStatusSchema }
    static let reload = OpenAPIComponent("Reload") { reloadSchema }

    private static let stateSchema = Schema.words(["alive", "suspect", "unreachable", "left"])

    static let memberSchema = Schema.object([
        .required("id", .string, "From the roster."),
        .required("state", stateSchema, "As this node sees it."),
        .required(
            "uid", .nullable(.string),
            "The node's instance, which changes when its data is wiped. Null if it has never been seen."),
        .required("version", .nullable(.string), "Tribe version; null if not yet known."),
        .required("http", .string, "Address and port."),
        .required("resp", .nullable(.string), "Address and port; null: it does not speak RESP."),
        .required("zone", .nullable(.string), "From the roster; null: none."),
        .required(
            "incarnation", .string,
            "Hexadecimal. Raised by the member itself; the higher number marks the newer state."),
    ])

    static let clusterSchema = Schema.object([
        .required("members", .array(.component(.member)), "All nodes in the roster, by id."),
        .required("generation", .integer, "The roster's generation."),
        .required("rosterHash", .string, "If two rosters have the same generation, the lower hash wins."),
        .required("epoch", .integer, "Identifies the placement; changes whenever a partition is reassigned."),
        .required(
            "conditions", .dictionary(of: .string),
            "Conditions that need attention, by name, with a description. Usually empty."),
    ])

    private static let jobPartition = Schema.object([
        .required("id", .integer, "Its number."),
        .required("state", .string, "ok; at-risk: too few undamaged replicas, or an election; no-quorum: stopped."),
        .required("leader", .nullable(.string), "The node that takes its requests."),
        .required("term", .integer, "Rises with each election."),
        .required("moving", .boolean, "Its copies or its leader are not yet where they belong."),
        .required("copies", .array(jobCopy), "Voters first."),
        .required("databases", .array(.integer), "The durable databases whose logs it has."),
    ])

    private static let jobCopy = Schema.object([
        .required("node", .string, "Its id."),
        .required("voter", .boolean, "false: a learner, which does not count towards a majority."),
        .required("behind", .nullable(.integer), "Log entries that it lacks; null if unknown."),
        .optional("trouble", .string, "What is wrong with it."),
    ])

    static let partitionsSchema = Schema.object([
        .required("partitions", .array(.component(.partition)), "Those of the cache, by number."),
        .required("jobs", .array(jobPartition), "Those of jobs, by number. None until jobs have begun."),
        .required("epoch", .integer, "Identifies the placement."),
    ])

    static let partitionSchema = Schema.object([
        .required("id", .integerWithin(0...1_023), "Its number."),
        .required("primary", .nullable(.string), "The node that orders its writes; null if there is none right now."),
        .required("copies", .array(.string), "Nodes that hold it or will hold it, primary first."),
        .required("complete", .array(.string), "Nodes known to have a complete copy."),
        .required("reign", .integer, "Rises whenever another node becomes primary."),
        .required("moving", .boolean, "True while it is moving to other nodes."),
    ])

    static let drainSchema = Schema.object([
        .required("id", .string, "The node."),
        .required("draining", .boolean, "Whether the node is giving up its data."),
    ])

    static let clusterStatusSchema = Schema.object([
        .required("status", .words(["ok", "degraded"]), "ok: all nodes are alive and ready and agree on the roster."),
        .required("issues", .array(.string), "Human-readable reasons why it is degraded."),
        .optional("warnings", .array(.string), "Data at risk, and uses of a single node that a cluster would refuse."),
        .optional("notes", .array(.string), "What is good to know, such as an upgrade that is not finished."),
        Concern.schemaMember,
        .required("nodes", .array(.component(.nodeStatus)), "All nodes in the roster, by id."),
        .required("missing", .array(.string), "Nodes that did not answer in time."),
        .optional("departing", .array(.string), "Nodes that were removed from the roster, and are still handing over."),
        .required("moving", .integer, "Partitions that are not yet where they belong."),
        .optional(
            "lastBackup",
            .object([.required("at", .string, "When it was confirmed."), .required("ageSeconds", .integer, "Its age.")]
            ),
            "The last backup that counts as made."),
        .required("generation", .integer, "The roster's generation on the answering node."),
        .required("rosterHash", .string, "The same."),
        .required("epoch", .integer, "Identifies the placement."),
    ])

    static let nodeStatusSchema = Schema.object([
        .required("id", .string, "From the roster."),
        .required("state", stateSchema, "As the answering node sees it."),
        .required("http", .string, "Address and port."),
        .required("resp", .string, "Address and port."),
        .optional("zone", .string, "From the roster, if it names one."),
        .optional("partitions", .object(shares), "Its partition counts; absent on a standalone node."),
        .required("figures", .nullable(.object(figures)), "The node's own report; null if it did not answer in time."),
    ])

    private static let shares: [Schema.Member] = [
        .required("primary", .integer, "Partitions it is the primary of."),
        .required("copy", .integer, "Other partitions it has a complete copy of."),
        .required("unfilled", .integer, "Partitions it has yet to receive."),
    ]

    private static let figures: [Schema.Member] = [
        .required("version", .string, "Tribe version."),
        .required("ready", .boolean, "As /readyz says."),
        .required("reasons", .array(.string), "Why it is not ready."),
        .required("uptimeSeconds", .integer, "Time since it started."),
        .required("keys", .integer, "Entries of its cache."),
        .required("memoryUsed", .integer, "Cache memory in bytes, overhead included."),
        .required("memoryBudget", .integer, "Bytes that its cache may use."),
        .required("lagMaxMilliseconds", .integer, "The longest event loop delay."),
        .required("connections", .integer, "Open client connections."),
        .required("generation", .integer, "The generation of its roster."),
        .required("rosterHash", .string, "The same."),
        .optional("warnings", .array(.string), "Data of the node that is missing or at risk."),
        .optional("issues", .array(.string), "Faults of the node that make the cluster degraded."),
        .optional("tokensHash", .string, "Equal on nodes with the same valid tokens."),
        .optional("pushKeysHash", .string, "Equal on nodes with the same signing keys."),
        .optional("settingsHash", .string, "Equal on nodes with the same settings file."),
        .optional("needing", .integer, "While draining: partitions that still need the node. At 0 it can be stopped."),
        .optional("waitsFor", .array(.string), "While draining: the state of other nodes that holds the drain up."),
    ]

    static let reloadSchema = Schema.object([
        .required("generation", .integer, "The generation of the active settings."),
        .required("applied", .array(.string), "Keys that have changed and are in force."),
        .required("needsRestart", .array(.string), "Keys that have changed and keep their old value until a restart."),
        .optional("warnings", .array(.string), "If these settings add the second node: uses that stop working."),
    ])
}
