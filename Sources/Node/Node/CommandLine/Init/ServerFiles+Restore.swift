import Client
import Cluster
import Reactor
import Web

// `tribe init --await-restore`. Text that cannot be read stays as it is, and `ServerFolder.check` reports its errors.
extension ServerFiles {
    /// The application's URLs and tokens are still valid, so it would write before the restore, and block that.
    mutating func awaitRestore() {
        if let text = self[.settings].flatMap(Self.settingAwaitRestore) { replace(.settings, with: text) }
        if let text = tokensWithAdmin { replace(.tokens, with: text) }
    }

    private static func settingAwaitRestore(in text: String) -> String? {
        let jobs = members(of: text)?.last { $0.name == "jobs" }?.value ?? "{}"
        guard var all = members(of: text), let others = members(of: jobs)?.filter({ $0.name != "awaitRestore" }) else {
            return nil
        }

        let changed = "{" + lines(of: others + [("awaitRestore", "true")]).joined(separator: ", ") + "}"
        if let index = all.firstIndex(where: { $0.name == "jobs" }) {
            all[index].value = changed
        } else {
            all.append(("jobs", changed))
        }
        return "{\n    " + lines(of: all).joined(separator: ",\n    ") + "\n}\n"
    }

    /// Each value keeps the layout that it was typed in. Nil unless `text` is a JSON object.
    private static func members(of text: String) -> [(name: String, value: String)]? {
        guard let document = try? JSONDocument(Array(text.utf8)), var members = document.root.members else {
            return nil
        }
        var all: [(name: String, value: String)] = []
        while let member = members.next() { all.append((member.name.string ?? "", member.value.sourceText)) }
        return all
    }

    private static func lines(of members: [(name: String, value: String)]) -> [String] {
        members.map { "\(quoted($0.name)): \($0.value)" }
    }

    /// Only the backup knows an admin token that came from `tribe token add`, and the restore needs that token. Nil if
    /// the tokens file has it.
    private var tokensWithAdmin: String? {
        guard let token = self[.admin].flatMap({ AdminFile(text: $0)["TRIBE_TOKEN"] }), !token.isEmpty,
            let text = self[.tokens], let entries = try? TokenTable.entries(in: text.utf8.span)
        else { return nil }
        let digest = SHA256Digest(of: token.utf8.span)
        guard !entries.contains(where: { $0.digest.hex == digest.hex }) else { return nil }

        let admin = TokenEntry(name: TokenBook.standInName(for: digest), digest: digest, roles: [.read, .admin])
        return "[\n\((entries + [admin]).map(\.line).joined(separator: ",\n"))\n]\n"
    }
}
