package import Host
import Reactor
package import Settings
import Web

// Its rows of the tables of the node.
extension AlertService {
    package static let routes: [APIRoute] = [
        APIRoute(Route(.get, "/api/admin/alerts", .getAlerts, .anywhere(AlertHandlers.list))),
        APIRoute(Route(.get, "/api/admin/alerts/history", .getAlertHistory, .anywhere(AlertHandlers.history))),
        APIRoute(Route(.get, "/api/admin/alerts/rules/{id}", .getAlertRule, .anywhere(AlertHandlers.getRule))),
        APIRoute(Route(.put, "/api/admin/alerts/rules/{id}", .putAlertRule, .anywhere(AlertHandlers.putRule))),
        APIRoute(Route(.delete, "/api/admin/alerts/rules/{id}", .deleteAlertRule, .anywhere(AlertHandlers.deleteRule))),
        APIRoute(Route(.get, "/api/admin/alerts/silences", .getAlertSilences, .anywhere(AlertHandlers.listSilences))),
        APIRoute(Route(.post, "/api/admin/alerts/silences", .silenceAlerts, .anywhere(AlertHandlers.addSilence))),
        APIRoute(
            Route(.delete, "/api/admin/alerts/silences", .endAlertSilence, .anywhere(AlertHandlers.deleteSilence))),
        APIRoute(Route(.post, "/api/admin/alerts/test", .testAlerts, .anywhere(AlertHandlers.test))),
    ]

    package static let settings: [Setting] = [
        Setting(
            "alerts.slackWebhookFile", \.alerts.slackWebhookFile, .optionalPath, .live, is: .privateFile,
            "File with the URL of a Slack webhook."),
        Setting(
            SettingsTable.slackKey, \.alerts.slackWebhookURL, .optionalURL, .live, from: .variable, is: .secret,
            """
            The URL itself, which takes precedence over the file. It is a secret and does not belong in \
            `cluster.json`.
            """),
        Setting(
            "alerts.webhooks", \.alerts.webhookURLs, .webhooks, .live, default: "none", from: .file, is: .secret,
            "Where alerts are sent as Alertmanager sends them: `[{\"url\": \"https://…\"}]`."),
        Setting(
            "alerts.heartbeatURL", \.alerts.heartbeatURL, .optionalURL, .live, is: .secret,
            "Requested every minute while alerts work. Use a service that notifies you when the requests stop."),
        Setting(
            "alerts.repeat", \.alerts.repeatInterval, .time(.minutes(1) ... .days(30)), .live,
            "How often to repeat an alert that still fires."),
        Setting(
            "alerts.errorText", \.alerts.sendsErrorText, .boolean, .live,
            """
            Whether messages quote up to 200 characters of an application's error, with any personal data in them. \
            Tribe masks passwords in URLs, bearer tokens, and the values of names that end in `key`, `token`, \
            `secret`, `password` or `pwd`.
            """),
    ]
}
