package import Web

extension Concern {
    /// The member `concerns` in the OpenAPI document.
    package static let schemaMember = Schema.Member.optional(
        "concerns",
        .array(
            .object([
                .required(
                    "severity", .words(Severity.allCases.map(\.rawValue)),
                    "unknown: some nodes have not answered yet. note: nothing is at risk."),
                .required("text", .string, "What is wrong."),
                .required("degrades", .boolean, "Whether it makes the cluster's status degraded."),
                .optional("remedy", .string, "What to do about it."),
                .optional("check", .string, "The health check that found it."),
                .optional("rule", .string, "The alert rule that reports it."),
                .optional("subject", .string, "The node, queue or breaker that it is about."),
            ])),
        "Everything that needs attention, the worst first: issues, warnings, health checks, alerts and notes.")
}
