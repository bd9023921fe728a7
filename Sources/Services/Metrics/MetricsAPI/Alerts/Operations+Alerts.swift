import MetricsEngine
import Web

// The routes of alerts, as `/openapi.json` describes them.

extension Operation {
    static let getAlerts = Operation(
        "getAlerts", "List firing alerts, rules and silences",
        detail: "Every node gives the same answer. `evaluator` is the node that currently checks the rules.",
        tag: .metrics, role: .admin,
        answers: [
            Answer(
                200, "Everything about alerts.",
                [
                    .json(
                        .object([
                            .required("alerts", .array(alert), "Firing alerts, and resolved ones not yet announced."),
                            .required("rules", .array(.object(ruleMembers)), "By id."),
                            .required("silences", .array(silence), "Active silences."),
                            .required("evaluator", .nullable(.string), "Null: this node does not know the others yet."),
                        ]))
                ])
        ])

    static let getAlertHistory = Operation(
        "getAlertHistory", "List ended alerts",
        detail:
            "Each node keeps them for 14 days, and at most \(TimelineFile.alertsMax). The answer combines all nodes.",
        tag: .metrics, role: .admin,
        parameters: [.query(AlertHandlers.range)],
        answers: [
            Answer(
                200, "The complete list.",
                [
                    .json(
                        .object([
                            .required("items", .array(.object(episode + [endedAt])), "The latest end first."),
                            .required("next", .null, "There are no more pages."),
                            .required("missing", .array(.string), "Nodes that did not answer."),
                        ]))
                ])
        ])

    static let getAlertRule = Operation(
        "getAlertRule", "Get an alert rule",
        tag: .metrics, role: .admin, parameters: [ruleID],
        answers: [Answer(200, "The rule.", [.json(.object(ruleMembers))])], problems: [.notFound])

    static let putAlertRule = Operation(
        "putAlertRule", "Create or change an alert rule",
        detail: "Omitted fields keep their values. A new rule needs `series` and `threshold`. It is evaluated at once.",
        tag: .metrics, role: .admin, parameters: [ruleID],
        body: .json(.object(settings.map(\.asOptional) + [reason]), "The fields to change."),
        answers: [Answer(200, "The change has been applied.", [.json(.object([pending, warning]))])],
        problems: [.conflict, .storageFull])

    static let deleteAlertRule = Operation(
        "deleteAlertRule", "Delete an alert rule",
        detail: "A default rule is reset instead; to turn it off, set `enabled` to false.",
        tag: .metrics, role: .admin, parameters: [ruleID],
        answers: [told], problems: [.notFound, .conflict, .storageFull])

    static let getAlertSilences = Operation(
        "getAlertSilences", "List silences",
        tag: .metrics, role: .admin,
        answers: [
            Answer(
                200, "The complete list.",
                [
                    .json(
                        .object([
                            .required("items", .array(silence), "By id."),
                            .required("next", .null, "There are no more pages."),
                        ]))
                ])
        ])

    static let silenceAlerts = Operation(
        "silenceAlerts", "Silence alerts for a while",
        detail: "Alerts with this rule and these labels are listed, but not sent. With neither, all are silent.",
        tag: .metrics, role: .admin, parameters: [.query(AlertHandlers.create)],
        body: .json(
            .object([
                .optional("rule", .string, "The id of a rule."), labels.asOptional,
                .required("for", .component(.duration), "For how long, up to 30 days."), reason,
            ]), "The alerts to silence."),
        answers: [
            Answer(
                200, "The change has been applied.",
                [
                    .json(
                        .object([
                            .required("id", .string, "The silence's id."),
                            .required("until", .formatted("date-time"), "When it expires."), pending,
                            .optional("warning", .string, "With create: no rule has this id yet."),
                        ]))
                ])
        ], problems: [.notFound, .conflict, .storageFull])

    static let endAlertSilence = Operation(
        "endAlertSilence", "End a silence",
        tag: .metrics, role: .admin,
        parameters: [.query(AlertHandlers.silenceID)],
        answers: [told], problems: [.notFound, .conflict, .storageFull])

    static let testAlerts = Operation(
        "testAlerts", "Send a test message to every target",
        detail: "This node sends it immediately, and then its end.",
        tag: .metrics, role: .admin,
        answers: [
            Answer(
                200, "The result for each target.",
                [
                    .json(
                        .object([
                            .required(
                                "targets", .array(testResult),
                                "All configured targets. Without any, alerts only go to the log.")
                        ]))
                ])
        ])

    // MARK: Shapes

    private static let ruleID = Parameter.path("id", .string, "\(AlertRule.idPhrase).")
    private static let reason = Schema.Member.optional("reason", .string, "The reason, for the audit log.")
    private static let pending = Schema.Member.required(
        "pending", .array(.string), "Unreachable nodes; they get the change when they return.")
    private static let warning = Schema.Member.optional(
        "warning", .string, "No value has the rule's metric and labels.")
    private static let told = Answer(200, "The change has been applied.", [.json(.object([pending]))])
    private static let labels = Schema.Member.required(
        "labels", .dictionary(of: .string), "Only values that have all of these labels.")

    private static let settings: [Schema.Member] = [
        .required("summary", .string, "A human-readable description of the problem."),
        .required("severity", .words(AlertRule.Severity.allCases.map(\.rawValue)), "The alert's severity."),
        .required("series", .string, "The metric to watch; each of its series is a separate alert."),
        labels,
        .required(
            "comparison", .words(AlertRule.Comparison.allCases.map(\.rawValue)), "Which side of the threshold fires."),
        .optional(
            "over", .nullable(.component(.duration)),
            "Compare the counter's increase in this time, from 1 to 60 minutes. Null: compare its value again."),
        .required("threshold", .number, "The value to compare with."),
        .required("for", .component(.duration), "How long the condition must last before the alert fires."),
        .required("endsAt", .number, "The value at which the alert ends."),
        .required(
            "missing", .words(AlertRule.Missing.allCases.map(\.rawValue)), "What to do if the metric has no value."),
        .required("enabled", .boolean, "False: the rule is not evaluated."),
    ]

    private static let change: [Schema.Member] = [
        .optional("by", .string, "Who changed it last."), .optional("at", .formatted("date-time"), "When."),
        .optional("reason", .string, "Why."),
    ]

    private static let ruleMembers: [Schema.Member] =
        [.required("id", .string, "The rule's id.")] + settings
        + [.required("default", .boolean, "True for an unchanged default rule.")] + change

    private static let silence = Schema.object(
        [
            .required("id", .string, "The silence's id."), .optional("rule", .string, "Missing: all rules."), labels,
            .optional("until", .formatted("date-time"), "When it expires."),
        ] + change)

    private static let episode: [Schema.Member] = [
        .required("rule", .string, "Its id."),
        .required("labels", .dictionary(of: .string), "Labels of the affected series."),
        .required("summary", .string, "What is wrong."),
        .required("severity", .words(AlertRule.Severity.allCases.map(\.rawValue)), "The alert's severity."),
        .required("since", .formatted("date-time"), "When it began."),
    ]
    private static let endedAt = Schema.Member.required("endedAt", .formatted("date-time"), "When it ended.")

    private static let alert = Schema.object(
        episode + [
            .optional("endedAt", .formatted("date-time"), "When it ended."),
            .required("state", .words(["firing", "over"]), "over: resolved, but not yet announced."),
            .required("value", .number, "As of the last notification."),
            .required("silenced", .boolean, "A silence covers it."),
            .required("waitingFor", .array(.string), "Targets that have not accepted the last message yet."),
        ])

    private static let testResult = Schema.object([
        .required("name", .string, "The target's name; its URL is secret."),
        .required("taken", .boolean, "It answered with a status from 200 to 299."),
        .optional("failure", .string, "What went wrong."),
    ])
}

extension Schema.Member {
    fileprivate var asOptional: Schema.Member { Schema.Member(name: name, schema: schema, isRequired: false) }
}
