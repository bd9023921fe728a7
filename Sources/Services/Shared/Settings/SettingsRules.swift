import Cluster
import Reactor

/// The checks that go beyond a single value: required settings, consistency between settings, and the files that
/// settings name.
struct SettingsRules {
    private(set) var settings: NodeSettings
    /// Errors in variables and flags, including those found while reading them. Errors in the file go to `errors`.
    private(set) var found: [SettingError]
    private let table: SettingsTable
    private let origins: [String: SettingOrigin]
    private let sources: SettingsSources
    private let errors: JSONErrors?

    init(_ reading: SettingsReading, _ sources: SettingsSources, errors: JSONErrors?) {
        settings = reading.settings
        found = reading.errors
        table = reading.table
        origins = reading.origins
        self.sources = sources
        self.errors = errors
    }

    /// `root` is the settings file's JSON, if there is a file.
    mutating func check(_ root: JSONValue?) {
        if let root {
            checkRequired(root)
            findOwnNode()
        } else {
            checkAddresses()
        }
        checkTogether(root)
        checkOpenness(root)
        checkPublicAddresses(root)
        checkFiles(root)
    }

    /// Records an error for `key` at the source of its value.
    private mutating func add(
        _ key: String, _ root: JSONValue?, _ message: String, hint: String, code: JSONError.Code = .invalidValue
    ) {
        let setting = table[key]
        switch origins[key] ?? .fallback {
        case .variable: found.append(SettingError(.variable(setting.variable), message, hint: hint))
        case .flag(let name): found.append(SettingError(.flag(name), message, hint: hint))
        case .file, .fallback, .command:
            guard let root, let errors else {
                return found.append(SettingError(.variable(setting.variable), message, hint: hint))
            }
            Self.add(errors, code, key.split(separator: ".").map(String.init)[...], root, message, hint)
        }
    }

    private static func add(
        _ errors: JSONErrors, _ code: JSONError.Code, _ names: ArraySlice<String>, _ value: JSONValue,
        _ message: String, _ hint: String
    ) {
        guard let name = names.first else { return errors.add(code, at: value, hint: hint, message) }
        if let member = value.member(name) {
            return add(errors, code, names.dropFirst(), member, message, hint)
        }
        errors.add(.missingMember, at: value, missing: name, hint: hint, message)
    }

    // MARK: Required settings

    private mutating func checkRequired(_ root: JSONValue) {
        guard root.kind == .object else { return }
        for setting in table.all where setting.isRequired && origins[setting.key] == nil {
            add(setting.key, root, "the key \"\(setting.key)\" is missing", hint: setting.hint, code: .missingMember)
        }
    }

    private mutating func findOwnNode() {
        guard let id = sources.nodeID, origins["nodes"] != nil, errors?.isEmpty ?? true else { return }
        guard let node = settings.ownNode else {
            let ids = settings.roster.map(\.id.text)
            let shown = ids.prefix(10).joined(separator: ", ") + (ids.count > 10 ? ", …" : "")
            // The nearest id is not suggested: it is probably that of a node on another server.
            let hint = "The file has \(shown). A new node has to be added to it first"
            return found.append(SettingError(.flag("--node"), "no node of the file is called \"\(id)\"", hint: hint))
        }
        settings.http = node.address(port: node.http)
        settings.resp = node.address(port: node.resp)
    }

    private mutating func checkAddresses() {
        if settings.listen != nil { add("listen", nil, "listen needs a settings file", hint: "Use --http and --resp") }
        for (flag, text) in [("--http", settings.http), ("--resp", settings.resp)] {
            do {
                _ = try SocketAddress(parsing: text)
            } catch {
                found.append(SettingError(.flag(flag), "\(error)", hint: ""))
            }
        }
    }

    // MARK: Consistency between settings

    private mutating func checkTogether(_ root: JSONValue?) {
        if settings.limits.uriMax > settings.limits.headerMax {
            let key = origins["limits.uriMax"] == nil ? "limits.headerMax" : "limits.uriMax"
            add(
                key, root, "uriMax (\(settings.limits.uriMax)) is more than headerMax (\(settings.limits.headerMax))",
                hint: "The header contains the target: raise limits.headerMax or lower limits.uriMax", code: .outOfRange
            )
        }

        for (present, missing, isMissing) in [
            ("tls.cert", "tls.key", settings.tls.certificate != nil && settings.tls.key == nil),
            ("tls.key", "tls.cert", settings.tls.key != nil && settings.tls.certificate == nil),
        ] where isMissing {
            add(missing, root, "\(present) is set and \(missing) is not", hint: "TLS needs both", code: .missingMember)
        }

        if settings.valueMax > settings.valueMaxLimit {
            add(
                "cache.valueMax", root,
                "cache.valueMax (\(ByteSize.render(settings.valueMax))) is more than nodes can send each other",
                hint: "A message holds at most \(ByteSize.render(settings.valueMaxLimit))", code: .outOfRange)
        }

        if settings.dataDir == nil, settings.roster.count > 1 {
            add(
                "dataDir", root, "dataDir is required: there is more than one node",
                hint: "Name a folder, or leave the setting out")
        }
        checkMembership(root)
    }

    private mutating func checkMembership(_ root: JSONValue?) {
        let steps = [
            ("membership.heartbeat", settings.membership.heartbeat),
            ("membership.suspectAfter", settings.membership.suspectAfter),
            ("membership.unreachableMin", settings.membership.unreachableMin),
            ("membership.unreachableMax", settings.membership.unreachableMax),
        ]

        for (earlier, later) in zip(steps, steps.dropFirst()) {
            let isLast = later.0 == "membership.unreachableMax"
            guard isLast ? later.1 < earlier.1 : later.1 <= earlier.1 else { continue }
            let key = origins[later.0] == nil && origins[earlier.0] != nil ? earlier.0 : later.0
            let render = { (time: Interval) in time.text }
            add(
                key, root, "\(later.0) (\(render(later.1))) is not above \(earlier.0) (\(render(earlier.1)))",
                hint: "heartbeat < suspectAfter < unreachableMin ≤ unreachableMax", code: .outOfRange)
        }
    }

    // MARK: Access

    /// A node that listens beyond loopback needs tokens and a secret for its peers, unless `insecure` is set.
    private mutating func checkOpenness(_ root: JSONValue?) {
        guard !settings.insecure else { return }
        guard root != nil else { return checkOpenAddresses() }
        let inRoster = settings.roster.first { !$0.isLoopback }.map { "node \($0.id) listens on \($0.host)" }
        guard let open = settings.openListenAddress.map({ "listen is \($0)" }) ?? inRoster else {
            return checkLocalPeers(root)
        }
        let reason = "\(open), which is not loopback"
        if settings.tokensFile == nil {
            add(
                "tokensFile", root, "tokensFile is required: \(reason)",
                hint: "Name a file of tokens, or set \"insecure\": true to let everybody in", code: .missingMember)
        }
        if settings.secretFile == nil {
            add(
                "secretFile", root, "secretFile is required: \(reason)",
                hint: "Name a file with a secret for the peers, or set \"insecure\": true", code: .missingMember)
        }
    }

    /// Peers need no token, so without a secret any local program could join and read all data.
    private mutating func checkLocalPeers(_ root: JSONValue?) {
        guard settings.tokensFile != nil, settings.secretFile == nil, settings.roster.count > 1 else { return }
        add(
            "secretFile", root, "secretFile is required: there is a tokensFile, and more than one node",
            hint: "Name a file with a secret for the peers, or set \"insecure\": true", code: .missingMember)
    }

    /// Judges only IP addresses. A name is resolved at the start, and a wildcard is judged for each connection.
    private mutating func checkPublicAddresses(_ root: JSONValue?) {
        let roster = settings.ownNode.map { [$0] } ?? settings.roster
        let given = [settings.http, settings.resp].compactMap { try? SocketAddress(parsing: $0).host }
        guard
            let reason = settings.objection(
                toHosts: root == nil ? given : settings.listen.map { [$0] } ?? roster.map(\.host))
        else { return }
        add("tls.cert", root, reason, hint: NodeSettings.publicAddressHint, code: .missingMember)
    }

    private mutating func checkOpenAddresses() {
        guard settings.tokensFile == nil else { return }
        for (flag, text) in [("--http", settings.http), ("--resp", settings.resp)] {
            guard let address = try? SocketAddress(parsing: text), !address.isLoopback else { continue }
            found.append(
                SettingError(
                    .flag(flag), "'\(text)' is not a loopback address, and there is no tokensFile",
                    hint: "Set TRIBE_TOKENSFILE, or TRIBE_INSECURE=true to let everybody in"))
        }
    }

    // MARK: Files

    private mutating func checkFiles(_ root: JSONValue?) {
        for setting in table.all where setting.isFile {
            guard case .text(let path) = setting.value(settings), !path.contains("{id}") else { continue }
            guard let status = HostFile.status(of: path) else {
                add(setting.key, root, "there is no file \(path)", hint: "Create the file, or remove the setting")
                continue
            }
            guard status.isFile else {
                add(setting.key, root, "\(path) is not a file", hint: "Name a file")
                continue
            }
            if setting.isPrivateFile, status.isOpenToOthers {
                add(
                    setting.key, root, "\(path) has mode \(status.modeText): others may read it",
                    hint: "chmod \(status.privateMode) \(path)")
            }
        }
    }
}

extension NodeSettings {
    package static let publicAddressHint =
        "Set tls.cert and tls.key, listen on a private address, or set \"insecure\": true to do without encryption"

    /// Why the node may not listen on these hosts, if so. Names are left out.
    package func objection(toHosts hosts: [String]) -> String? {
        guard !insecure, tls.certificate == nil,
            let host = hosts.first(where: { (try? SocketAddress(host: $0, port: 0))?.isPublic == true })
        else { return nil }
        return "tls.cert is required: \(host) is a public address"
    }
}
