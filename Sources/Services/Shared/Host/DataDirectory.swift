package import Cluster
package import Reactor
package import Settings

/// A node's data folder (`dataDir`), which records its identity and the settings that were fixed at its first start.
///
/// The folder is locked while the node runs, because two processes that shared it would have the same identity.
package final class DataDirectory: Sendable {
    package let identity: NodeIdentity
    /// The last earlier start that other nodes could have heard of (see `noteJoining`), if any.
    package let formerBoot: BootID?
    /// Whether the folder was last used in another `DirectoryPlace`. It stays so at each start until `acceptPlace`.
    package let isCopy: Bool
    /// Whether the folder was shared with other nodes in its former place.
    package let hadPeers: Bool
    private let place: DirectoryPlace
    private let settings: NodeSettings
    /// The settings that may not change after the first start.
    private let fixed: [Setting]
    private let folder: String
    private let lock: FileLock

    package enum Failure: Error {
        case unusable(HostFile.Failure)
        case inUse(path: String)
        /// `node.json` cannot be read. It is left untouched, because the data that belongs to it may still be useful.
        case unreadable(path: String, reason: String)
        case ofAnotherNode(id: String)
        /// See `SavedRoster.ambiguous`. `generation` is that of the stored roster.
        case moved(from: String, generation: Int)
        /// Fixed settings that were changed, each with its value from the first start.
        case changed([(setting: Setting, recorded: Int)])
        /// A single node cannot tell which tokens were revoked. See `lossMarker(in:)`.
        case registryLost
        /// The stored roster has other nodes, which would need no token, and no secret guards them.
        case peersWithoutSecret
    }

    private static let recordBytesMax = 64 << 10
    private static let sectorBytes = 512

    /// Creates the folder (mode 0700) and `node.json` on the first start, and reads the file on later ones.
    package init(of settings: NodeSettings, _ table: SettingsTable, at path: String) throws(Failure) {
        let file = "\(path)/node.json"
        folder = path
        self.settings = settings
        fixed = table.all.filter { $0.reload == .fixed }

        let held: FileLock?
        do throws(HostFile.Failure) {
            try HostFile.makeFolder(path)
            held = try FileLock(path: "\(path)/lock")
        } catch {
            throw .unusable(error)
        }
        guard let held else { throw .inUse(path: path) }
        lock = held
        place = Self.place(of: path, settings)
        let formerPlace = HostFile.isMissing(file) ? nil : Self.formerPlace(in: path, settings)
        isCopy = formerPlace.map(place.hasMoved) == true
        hadPeers = formerPlace?.isAlone == false
        // This start replaces the roster, which would then no longer tell of the move.
        if isCopy, let formerPlace { Self.save(formerPlace, in: path) }

        guard HostFile.status(of: file) != nil else {
            identity = .random(id: settings.nodeID)
            formerBoot = nil
            do throws(HostFile.Failure) {
                try HostFile.replace(file, with: Self.record(identity, joined: nil, settings, fixed))
            } catch {
                throw .unusable(error)
            }
            return
        }

        let (former, joined) = try Self.read(file, settings, fixed)
        formerBoot = joined
        identity = NodeIdentity(id: former.id, uid: former.uid, boot: NodeIdentity.nextBoot(after: former.boot))
        // Store the boot id before any peer sees it, because the next start must choose a higher one.
        do throws(HostFile.Failure) {
            try Self.update(file, with: Self.record(identity, joined: joined, settings, fixed))
        } catch {
            throw .unusable(error)
        }
    }

    /// Records that other nodes may now rely on this run's data. A start that fails before this call has changed
    /// nothing, so the data that the previous run saved is still the newest.
    package func noteJoining() throws(Failure) {
        if !isCopy { acceptPlace() }
        do throws(HostFile.Failure) {
            try Self.update(
                "\(folder)/node.json", with: Self.record(identity, joined: identity.boot, settings, fixed))
        } catch {
            throw .unusable(error)
        }
    }

    /// Replaces the file. If that fails, as on a full disk, overwrites it in place, provided that it fits one sector.
    private static func update(_ file: String, with record: [UInt8]) throws(HostFile.Failure) {
        do throws(HostFile.Failure) {
            try HostFile.replace(file, with: record)
        } catch {
            let length = max(record.count, try StoredFile(file).count)
            guard length <= sectorBytes else { throw error }
            try HostFile.overwrite(file, with: record + repeatElement(UInt8(ascii: " "), count: length - record.count))
        }
    }

    /// The file that holds the operators' runtime changes.
    var registryFile: String { "\(folder)/registry" }

    /// The file that exists from the loss of the registry until other nodes or an operator have made up for it.
    package static func lossMarker(in folder: String) -> String { RegistryStore.lossMarker(of: "\(folder)/registry") }

    /// Reads the registry, and changes nothing.
    package static func hasLostRegistry(in folder: String) -> Bool {
        RegistryStore(path: "\(folder)/registry").wouldBeLost
    }

    /// The secret of a single node without `secretFile`, made on first use. A damaged one is replaced, which only ends
    /// the grants that it has signed. Blocks, so call it only at startup.
    package func ownSecret() -> PeerSecrets {
        let file = "\(folder)/grants.secret"
        if let kept = try? PeerSecrets.read(file) { return kept }
        let secret = PeerSecrets.random()
        // On a full disk, it lasts until the node stops.
        try? HostFile.replace(file, with: secret.fileBytes)
        return secret
    }

    /// The file that holds the cache snapshot.
    package var snapshotFile: String { "\(folder)/snapshot" }

    /// For the files of services.
    package var path: String { folder }

    // MARK: The place

    private static func place(of folder: String, _ settings: NodeSettings) -> DirectoryPlace {
        let own = settings.roster.first { $0.id.text == settings.nodeID }
        return DirectoryPlace(
            birth: HostFile.birthTime(of: folder), address: own?.peerAddress ?? "none",
            isAlone: settings.roster.count <= 1)
    }

    /// Nil for the folder of an earlier release.
    private static func savedPlace(in folder: String) -> DirectoryPlace? {
        (try? HostFile.contents(of: "\(folder)/place", bytesMax: sectorBytes)).flatMap(DirectoryPlace.init)
    }

    /// The saved roster completes the file: a node may have got peers by a reload, and earlier releases kept no place.
    /// For their clusters, `SavedRoster` judges the addresses.
    private static func formerPlace(in folder: String, _ settings: NodeSettings) -> DirectoryPlace? {
        let roster = readRoster(in: folder)
        let isAlone = (roster?.nodes.count ?? 1) <= 1
        if let saved = savedPlace(in: folder) {
            return DirectoryPlace(birth: saved.birth, address: saved.address, isAlone: saved.isAlone && isAlone)
        }
        guard isAlone, let own = roster?.nodes.first, own.id.text == settings.nodeID, own.peer != 0 else { return nil }
        return DirectoryPlace(birth: 0, address: own.peerAddress, isAlone: true)
    }

    private static func save(_ place: DirectoryPlace, in folder: String) {
        if savedPlace(in: folder) != place { try? HostFile.replace("\(folder)/place", with: place.line) }
    }

    /// Blocking. If it fails, as on a full disk, the next start judges the folder again.
    package func acceptPlace() { Self.save(place, in: folder) }

    // MARK: The roster

    private var rosterFile: String { "\(folder)/roster" }

    /// The nodes that `rosterFile` no longer has and that still hand over their data, written as a roster.
    private var departuresFile: String { "\(folder)/departures" }

    /// Returns the stored roster, if it is still valid given the one in the settings, and the nodes that this one was
    /// linked to when it stopped. `copied`: see `SavedRoster.copied`. Blocks, so call it only at startup.
    package func savedMembers(file: Roster) throws(Failure)
        -> (roster: Roster?, formerPeers: [RosterNode], copied: AddressChange?)
    {
        guard let saved = try savedRoster() else { return (nil, [], nil) }
        switch SavedRoster(saved, file: file, own: identity.peer.id) {
        case .void: return (nil, [], nil)
        case .copied(let change): return (nil, [], change)
        case .ambiguous(let address): throw .moved(from: address, generation: saved.generation)
        case .valid:
            let text = try? HostFile.contents(of: departuresFile, bytesMax: RosterText.bytesMax)
            return (saved, saved.nodes + (text.flatMap { try? RosterText.read($0) }?.nodes ?? []), nil)
        }
    }

    /// Returns the newest roster that this node has adopted, if any. A roster that is unreadable or has another cluster
    /// name is set aside. Blocks, so call it only at startup.
    func savedRoster() throws(Failure) -> Roster? {
        guard HostFile.status(of: rosterFile) != nil else { return nil }
        if let roster = Self.readRoster(in: folder) {
            if roster.cluster == settings.cluster { return roster }
            do throws(HostFile.Failure) {
                try HostFile.replace(Self.renameMarker(in: folder), with: [])
            } catch {
                throw .unusable(error)
            }
            HostFile.rename(rosterFile, to: rosterFile + ".foreign")
        } else {
            HostFile.rename(rosterFile, to: rosterFile + ".unreadable")
        }
        return nil
    }

    private static func readRoster(in folder: String) -> Roster? {
        try? RosterText.read(HostFile.contents(of: "\(folder)/roster", bytesMax: RosterText.bytesMax))
    }

    static func renameMarker(in folder: String) -> String { "\(folder)/renamed" }

    /// The node has run under another cluster name, and no peer or operator has confirmed its jobs since. Blocking.
    package var isRenamed: Bool { !HostFile.isMissing(Self.renameMarker(in: folder)) }

    /// Blocking.
    package func forgetRename() { HostFile.remove(Self.renameMarker(in: folder)) }

    /// Stores a roster so that it survives a power cut. Blocks, so never call it on a loop.
    func save(_ roster: Roster, departing: [RosterNode]) throws(HostFile.Failure) {
        if departing.isEmpty {
            forgetDepartures()
        } else {
            let nodes = Array(departing.prefix(Roster.nodesMax))
            let list = Roster(cluster: roster.cluster, generation: roster.generation, nodes: nodes, replicas: 1)
            try HostFile.replace(departuresFile, with: list.text)
        }
        try HostFile.replace(rosterFile, with: roster.text)
    }

    /// Blocking.
    func forgetDepartures() { HostFile.remove(departuresFile) }

    // MARK: Moves

    /// Reads the node's stage, or writes the first one. A node whose file is unreadable waits, and learns its stage
    /// from the registry. Blocks, so call it only at startup, before `noteJoining`.
    package func openRecord(of move: DatabaseMove) throws(Failure) -> MoveRecord {
        let file = "\(folder)/\(move.name)"
        guard HostFile.isMissing(file) else {
            let bytes = try? HostFile.contents(of: file, bytesMax: Self.sectorBytes)
            return bytes.flatMap(MoveRecord.init(line:)) ?? MoveRecord(.waiting)
        }
        // The oldest releases recorded no start. A renamed node sets its cache aside, and must not keep a new cluster
        // from beginning as finished.
        let isUsed = formerBoot != nil || !HostFile.isMissing(snapshotFile)
        guard !isUsed || (move == .oneToSeven && isRenamed) else { return MoveRecord(.cache) }
        let record = MoveRecord(.waiting)
        do throws(HostFile.Failure) {
            try save(record, of: move)
        } catch {
            throw .unusable(error)
        }
        return record
    }

    /// Blocking.
    package func save(_ record: MoveRecord, of move: DatabaseMove) throws(HostFile.Failure) {
        if move == .zero, record.stage != .cache { try noteDurableDatabases(areSwitched: record.stage.isGateOpen) }
        try HostFile.replace("\(folder)/\(move.name)", with: record.line)
    }

    private var finishFile: String { "\(folder)/finished-\(UpgradeGate.finish.rawValue)" }

    /// The id of the jobs' manifest under which this node has seen the upgrade finished, if any. Blocking.
    var finishedManifestID: UInt64? {
        let bytes = try? HostFile.contents(of: finishFile, bytesMax: Self.sectorBytes)
        return bytes.flatMap { UInt64(String(decoding: $0.dropLast(), as: UTF8.self)) }
    }

    /// Blocking.
    func noteFinish(ofManifest id: UInt64) throws(HostFile.Failure) {
        try HostFile.replace(finishFile, with: Array("\(id)\n".utf8))
    }

    /// Only the release that wrote old data reads this file, after a step back. Without it, that would serve databases
    /// 8 to 15 from memory. With 3 it serves their logs, and with 1 it waits for its peers. Blocking.
    package func noteDurableDatabases(areSwitched: Bool = true) throws(HostFile.Failure) {
        try HostFile.replace("\(folder)/groups", with: Array((areSwitched ? "3\n" : "1\n").utf8))
    }

    // MARK: The record

    private static func record(_ identity: NodeIdentity, joined: BootID?, _ settings: NodeSettings, _ fixed: [Setting])
        -> [UInt8]
    {
        var writer = JSONWriter()
        writer.object { writer in
            writer.member("format", 1)
            writer.member("id", identity.id)
            writer.member("uid", identity.uid.text)
            writer.key("boot")
            writer.integer(identity.boot.rawValue)
            writer.key("joined")
            writer.integer(joined?.rawValue ?? 0)
            writer.object("fixed") { writer in
                for setting in fixed {
                    writer.key(setting.key)
                    setting.value(settings).write(to: &writer)
                }
            }
        }
        return writer.bytes + [UInt8(ascii: "\n")]
    }

    private static func read(
        _ file: String, _ settings: NodeSettings, _ fixed: [Setting]
    ) throws(Failure) -> (identity: NodeIdentity, joined: BootID?) {
        let document: JSONDocument
        do {
            document = try JSONDocument(HostFile.contents(of: file, bytesMax: recordBytesMax))
        } catch {
            throw .unreadable(path: file, reason: "\(error)")
        }

        let root = document.root
        guard root.member("format")?.integer(as: Int.self) == 1, let id = root.member("id")?.string,
            let text = root.member("uid")?.string, let uid = UUIDText.parse(text)
        else { throw .unreadable(path: file, reason: "it is not a node record, or a later version wrote it") }
        guard id == settings.nodeID else { throw .ofAnotherNode(id: id) }

        var changed: [(setting: Setting, recorded: Int)] = []
        for setting in fixed {
            guard let recorded = root.member("fixed")?.member(setting.key)?.integer(as: Int.self) else { continue }
            if setting.value(settings) != .number(recorded) { changed.append((setting, recorded)) }
        }
        guard changed.isEmpty else { throw .changed(changed) }

        var boot: UInt64 = 0
        // Older records lack this field.
        if let recorded = root.member("boot")?.integer(as: UInt64.self) { boot = recorded }
        // The next start needs a higher number.
        guard boot < .max else { throw .unreadable(path: file, reason: "its last start is numbered \(boot)") }
        var joined = boot
        if let recorded = root.member("joined")?.integer(as: UInt64.self) { joined = recorded }
        return (
            NodeIdentity(id: id, uid: NodeUID(high: uid.high, low: uid.low), boot: BootID(rawValue: boot)),
            joined == 0 ? nil : BootID(rawValue: joined)
        )
    }
}
