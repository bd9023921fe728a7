import Cluster
import Web

extension Operation {
    static let getAudit = Operation(
        "getAudit", "List changes by operators",
        detail: """
            Changes made at run time on any node, the newest first. Each node \
            keeps the last \(ChangeLog.countMax).
            """,
        tag: .system, role: .admin,
        parameters: [.query(AuditHandlers.limit), .query(AuditHandlers.cursor)],
        answers: [Answer(200, "A page of changes.", [.json(auditPage)])], problems: [.badCursor])

    private static let auditPage = Schema.object([
        .required(
            "items",
            .array(
                .object([
                    .required("at", .formatted("date-time"), "When."),
                    .required("by", .string, "The name of the token."),
                    .required("node", .string, "The node that accepted the change."),
                    .required("key", .string, "What was changed."),
                    .required("action", .words(["changed", "deleted"]), "The kind of change."),
                    .optional("value", .object([]), "The new value, unless it is long."),
                    .optional("reason", .string, "The operator's reason."),
                    .optional("until", .formatted("date-time"), "When the value expires."),
                ])), "The newest first."),
        .required("next", .nullable(.string), "Where the next page begins; null: there is none."),
        .required("missing", .array(.string), "Members that did not answer; they may know of more."),
    ])
}
