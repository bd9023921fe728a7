import Host
import JobsAPI
import MetricsAPI
import Reactor
import RedisAPI
import Settings
import Web

/// The files that the settings refer to: clients' tokens, the certificate, the secret of the peers, push keys,
/// the URL for Slack.
///
/// They are read only here: at startup, before anything listens, and on every reload, because a file may change while
/// the settings stay the same. An error aborts the start or the reload.
struct NamedFiles: Sendable {
    /// Nil: whoever can connect may do everything.
    let tokens: [TokenEntry]?
    /// Nil: connections are plain.
    let tls: TLSContext?
    /// Nil: peers know each other by nothing.
    let secrets: PeerSecrets?
    private(set) var pushKeys: PushKeys?
    private(set) var slackURL: String?

    init(tokens: [TokenEntry]? = nil, tls: TLSContext? = nil, secrets: PeerSecrets? = nil) {
        self.tokens = tokens
        self.tls = tls
        self.secrets = secrets
    }

    /// Reads them. On a thread that is no loop. With `hasValidCertificate`, an expired one is an error.
    init(of reading: SettingsReading, _ sources: SettingsSources, hasValidCertificate: Bool = false)
        throws(SettingErrors)
    {
        var errors: [SettingError] = []
        func note(_ key: String, _ message: String, hint: String) {
            errors.append(SettingError(reading.place(of: reading.table[key], sources), message, hint: hint))
        }
        var tokens: [TokenEntry]?
        if let path = reading.settings.tokensFile {
            do throws(TokenFile.Failures) {
                tokens = try TokenFile.read(path)
            } catch {
                for line in error.lines { note("tokensFile", line, hint: "See docs/security.md") }
            }
        }
        self.tokens = tokens
        var tls: TLSContext?
        do throws(TLSError) {
            tls = try NodeTLS.load(reading.settings.tls)
        } catch {
            note("tls.cert", "\(error)", hint: "Name a certificate with its chain and its key, as PEM files")
        }
        if hasValidCertificate, let end = tls?.certificate?.expiresAt, end < HostProcess.wallMilliseconds {
            note(
                "tls.cert", "the certificate expired at \(Timestamp(milliseconds: end).rfc3339.text)",
                hint: "Renew it, or name the one in use, which is still valid")
        }
        self.tls = tls
        var secrets: PeerSecrets?
        if let path = reading.settings.secretFile {
            do throws(PeerSecrets.Failure) {
                secrets = try PeerSecrets.read(path)
            } catch {
                note("secretFile", "\(error)", hint: "One secret a line, the newest first")
            }
        }
        self.secrets = secrets
        do throws(HostFile.Failure) {
            pushKeys = try reading.settings.jobs.pushKeysFile.map(PushKeys.read)
        } catch {
            note("jobs.push.keysFile", "\(error)", hint: "Make one: \(PushKeys.recipe)")
        }
        if let path = reading.settings.alerts.slackWebhookFile {
            let hint = "Its first line is the URL of the webhook"
            do {
                slackURL = try AlertTarget.slackURL(inFile: path)
                if slackURL == nil { note("alerts.slackWebhookFile", "the file has no URL", hint: hint) }
            } catch {
                note("alerts.slackWebhookFile", "\(error)", hint: hint)
            }
        }
        guard errors.isEmpty else { throw SettingErrors(all: errors) }
    }

    /// Puts them in force on every loop. On the first loop.
    func adopt(_ node: NodeContext, _ certificates: NodeTLS) {
        certificates.adopt(tls)
        LoopParts.of(node.loopSet.loops[0]).nodeCluster.adopt(secrets)
        ChannelService.of(node).adopt(secrets: secrets)
        JobService.of(node).assumeIsolated { $0.adopt(pushKeys) }
        AlertService.of(node).assumeIsolated { $0.adopt(slackURL: slackURL) }
        TokenService.of(node).assumeIsolated { $0.adopt(file: tokens) }
    }
}
