import Web

// The system routes, as `/openapi.json` describes them.

extension Operation {
    static let getLiveness = Operation(
        "getLiveness", "Liveness check",
        tag: .system, role: .open,
        answers: [Answer(200, "The process is alive.", [plainText])])

    static let getReadiness = Operation(
        "getReadiness", "Readiness check",
        detail: """
            For load balancers. A missing quorum for jobs does not make a node unready, because its cache still works.
            """,
        tag: .system, role: .open,
        parameters: [.query(SystemHandlers.verbose), .query(SystemHandlers.majority)],
        answers: [
            Answer(200, "The node accepts requests.", [plainText]),
            Answer(503, "The node is starting or stopping, or lacks the majority that was asked for.", [plainText]),
        ])

    static let getOpenAPIDocument = Operation(
        "getOpenAPIDocument", "This document",
        tag: .system, role: .read,
        answers: [Answer(200, "OpenAPI 3.1.", [.json(.object([]))])])

    static let getCluster = Operation(
        "getCluster", "Members of the cluster",
        tag: .system, role: .read,
        answers: [Answer(200, "The members as this node sees them.", [.json(.component(.clusterState))])])

    static let getPartitions = Operation(
        "getPartitions", "List the nodes that hold each partition",
        detail: "All partitions in one answer, as this node knows them.",
        tag: .system, role: .read,
        answers: [Answer(200, "Each partition with its copies.", [.json(.component(.partitions))])])

    static let getClusterStatus = Operation(
        "getClusterStatus", "Status of every node",
        detail: "Asks all members, and names those that do not answer within a second.",
        tag: .system, role: .read,
        answers: [Answer(200, "The state of each node, and of the whole cluster.", [.json(.component(.clusterStatus))])]
    )

    static let streamEvents = Operation(
        "streamEvents", "Stream changes in the cluster",
        detail: """
            Server-sent events with JSON data: member, roster, condition, migration. The stream begins with reset, \
            which has the state of GET /v1/cluster, unless Last-Event-ID allows it to resume. A comment every 15 s \
            keeps the connection open.
            """,
        tag: .system, role: .read,
        parameters: [.header("Last-Event-ID", .string, "The id of the last event received, to resume after it.")],
        answers: [
            Answer(200, "Events, until the client disconnects.", [Content(type: "text/event-stream", schema: .string)])
        ],
        problems: [.draining, .overloaded])

    static let reloadSettings = Operation(
        "reloadSettings", "Reread the settings",
        detail: "Like SIGHUP, or a change of the file. Either all new settings are applied or none.",
        tag: .system, role: .admin,
        answers: [Answer(200, "The settings are in force.", [.json(.component(.reload))])],
        problems: [.noSettingsFile, .settingsRejected])

    static let drainNode = Operation(
        "drainNode", "Move all data off a node",
        detail: """
            Any node accepts this and tells the node named. That node keeps answering requests while it hands its data \
            over, but reports that it is not ready. It can be stopped once its `needing` in GET /v1/cluster/status is \
            0. A restart ends the drain.
            """,
        tag: .system, role: .admin, parameters: [node],
        answers: [Answer(200, "The drain has begun.", [.json(.component(.drain))])],
        problems: [.notFound, .conflict, .draining, .deadline])

    static let undrainNode = Operation(
        "undrainNode", "End the drain of a node",
        tag: .system, role: .admin, parameters: [node],
        answers: [Answer(200, "The node receives its partitions again.", [.json(.component(.drain))])],
        problems: [.notFound, .draining, .deadline])

    private static let node = Parameter.path("id", .string, "A node of the roster.")

    static let explainError = Operation(
        "explainError", "Explain an error code",
        tag: .system, role: .open,
        parameters: [.path("code", .string, "The code of a problem.")],
        answers: [
            Answer(
                200, "The meaning of the code, and what to do.",
                [.json(.component(.problemEntry)), Content(type: "text/html", schema: .string)],
                headers: [Header("Vary", "Always Accept.", .words(["Accept"]))])
        ],
        problems: [.notFound])

    private static let plainText = Content(type: "text/plain", schema: .string)
}
