import Host
import Reactor
import Settings

/// The reasons against a start that the settings alone do not show. `tribe config check --node` gives them too.
struct StartRefusals {
    let reading: SettingsReading
    let sources: SettingsSources

    /// Asks the system's resolver, so call it on a thread that is no loop.
    func checkAddresses() throws(SettingErrors) {
        let settings = reading.settings
        // The start reports a name that has no address.
        guard !settings.insecure, settings.tls.files == nil,
            let addresses = try? ListeningAddresses(of: settings),
            let reason = settings.objection(toHosts: addresses.hosts)
        else { return }
        throw SettingErrors(all: [makeError(at: "tls.cert", reason, hint: NodeSettings.publicAddressHint)])
    }

    /// Whether a start would find what `lostRegistry` says. A single node has nobody to ask.
    var hasLostRegistry: Bool {
        guard let folder = reading.settings.dataDir, reading.settings.tokensFile != nil else { return false }
        return reading.settings.roster.count <= 1 && DataDirectory.hasLostRegistry(in: folder)
    }

    var lostRegistry: SettingError {
        let marker = DataDirectory.lossMarker(in: reading.settings.dataDir ?? "")
        return makeError(
            at: "tokensFile", "the registry is lost, so the node cannot tell which tokens of tokensFile were revoked",
            hint: "Remove each revoked token from that file, and delete \(marker). Then repeat each `tribe token add`")
    }

    var peersWithoutSecret: SettingError {
        makeError(
            at: "tokensFile", "secretFile is required: there is a tokensFile, and other nodes have joined this one",
            hint: "Name a file with a secret for the peers, or set \"insecure\": true")
    }

    private func makeError(at key: String, _ message: String, hint: String) -> SettingError {
        SettingError(reading.place(of: reading.table[key], sources), message, hint: hint)
    }
}
