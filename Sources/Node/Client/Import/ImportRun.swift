import Reactor

/// Copies one database, and then compares the copy with its source.
///
/// It uses ordinary commands, because hosted services forbid SYNC and the format of DUMP changes with every version.
/// The source is only read. Each key replaces the one of the same name, so a second run repairs an interrupted one.
final class ImportRun {
    /// The treatment of `ExtraKeys`.
    enum Extras {
        case keep, ask, delete
    }

    private let source: ImportServer
    private let target: ImportServer
    private let progress = ProgressLine()
    private var report: ImportReport
    /// Why keys were not copied. The comparison decides which keys are reported, and looks their reasons up here.
    private var reasons: [[UInt8]: String] = [:]
    /// The target hangs up on a longer argument.
    private var wordBytesMax = RESPLimits().bulkMax
    private var pass = (verb: "", done: 0, total: 0, bytes: 0)

    /// Milliseconds by which two deadlines may differ: a time to live is in transit for a while.
    static let deadlineTolerance = 5_000
    private static let barWidth = 24

    init(from source: ImportServer, to target: ImportServer) {
        self.source = source
        self.target = target
        report = ImportReport(source: source.url.description, target: target.url.description)
    }

    func run(extras: Extras) throws(CommandFailure) -> ImportReport {
        defer { progress.end() }
        try refuseRedisCluster()
        try refuseSameServer()
        if extras != .keep, try source.keyCount() == 0 {
            let message =
                "the source \(source.url) has no keys, so --delete-extra would empty the target; "
                + "if you mean that, run FLUSHDB in the target's database, "
                + "which also deletes the keys of Tribe's channels there"
            throw CommandFailure(kind: .negative, message: message)
        }
        let limit = try target.ask(words("CONFIG GET", "proto-max-bulk-len"))["proto-max-bulk-len"]?.text
        wordBytesMax = limit.flatMap { Int($0) } ?? wordBytesMax
        try forEachBatch("copying", copy)
        try forEachBatch("comparing", compare)
        report.noteOmissions(source: try source.information(), database: source.database)
        // A Tribe token that is bound to keys may not ask this, and SCAN hides the other keys from it.
        if try source.ask(words("RANDOMKEY")).errorText?.hasPrefix("NOPERM") == true, pass.done < pass.total {
            report.noteHiddenKeys(seen: pass.done, of: pass.total)
        }
        progress.end()
        try handle(extras)
        report.targetKeyCount = try target.keyCount()
        return report
    }

    private func handle(_ extras: Extras) throws(CommandFailure) {
        do throws(CommandFailure) {
            var keys = try ExtraKeys(source: source, target: target)
            if extras != .keep { try keys.delete(asksFirst: extras == .ask) }
            report.note(keys)
        } catch {
            guard extras == .keep, error.kind != .unreachable else { throw error }
            report.noteUnsearchedTarget(error.message)
        }
    }

    /// One primary would take only the keys of its own slots.
    private func refuseRedisCluster() throws(CommandFailure) {
        let facts = try target.information()
        guard facts["cluster_enabled"] == "1", facts["tribe_version"] == nil else { return }
        throw CommandFailure(kind: .usage, message: "the target \(target.url) is a Redis Cluster: name a single server")
    }

    /// Copying a key onto itself would delete it. Addresses prove nothing, since a server has many and a cluster has
    /// several nodes, so this writes a key to the target and looks for it in the source.
    private func refuseSameServer() throws(CommandFailure) {
        _ = try source.keyCount()
        let facts = [try source.information(), try target.information()]
        // Only one of them is a Tribe.
        if !facts.contains(where: \.isEmpty), facts.count(where: { $0["tribe_version"] != nil }) == 1 { return }
        let marker = "tribe-import:\(UInt64.random(in: 0 ... .max))"
        _ = try target.require(words("SET", marker, "", "PX", 600_000))
        let isSame = Result { () throws(CommandFailure) in try sourceHas(marker) }
        _ = try target.require(words("DEL", marker))
        if try isSame.get() {
            throw CommandFailure(kind: .usage, message: "the source and the target are the same server")
        }
    }

    private func sourceHas(_ marker: String) throws(CommandFailure) -> Bool {
        let switches = source.database != target.database
        let isSelected = switches ? try source.ask(words("SELECT", target.database)).errorText == nil : true
        let reply = isSelected ? try source.ask(words("EXISTS", marker)) : .null
        // A server that has only database 0 may refuse SELECT altogether.
        if switches, try source.ask(words("SELECT", source.database)).errorText != nil, isSelected {
            throw CommandFailure(kind: .negative, message: "the source \(source.url) refused SELECT")
        }
        // The target has taken the marker without a redirect.
        guard let error = reply.errorText, !error.hasPrefix("MOVED") else { return reply.number == 1 }
        throw CommandFailure(
            kind: error.hasPrefix("NOPERM") ? .forbidden : .negative,
            message: Terminal.plain(
                "cannot tell the source \(source.url) from the target: allow its user INFO or all keys (\(error))"))
    }

    private func forEachBatch(
        _ verb: String, _ body: ([KeyDescription]) throws(CommandFailure) -> Void
    ) throws(CommandFailure) {
        pass = (verb, 0, try source.keyCount(), 0)
        try source.scan { names throws(CommandFailure) in
            let keys = try KeyDescription.of(names, on: source, withSize: true)
            for batch in KeyDescription.batches(keys) {
                try body(batch)
                pass.done += batch.count
            }
        }
    }

    /// Reads the next page of every walk that has not ended. Returns their writes by index, or nil if all have ended.
    private func advance(
        _ walks: inout [KeyWalk], on server: ImportServer
    ) throws(CommandFailure) -> [(index: Int, writes: [Words])]? {
        let reads = walks.indices.compactMap { index in walks[index].nextRead.map { (index: index, command: $0) } }
        guard !reads.isEmpty else { return nil }
        let replies = try server.read(reads.map(\.command)).map(\.reply)
        let now = HostProcess.monotonicMilliseconds
        progress.show(progressText)
        return zip(reads, replies).map { read, reply in (read.index, walks[read.index].handleReadReply(reply, now: now))
        }
    }

    private var progressText: String {
        let filled = min(Self.barWidth, Self.barWidth * pass.done / max(1, pass.total))
        let bar = String(repeating: "#", count: filled) + String(repeating: "-", count: Self.barWidth - filled)
        let bytes = pass.bytes > 0 ? ", \(ByteText.rounded(pass.bytes))" : ""
        return "\(pass.verb) [\(bar)] \(pass.done) of \(pass.total) keys\(bytes)"
    }
}

// MARK: - Copying

extension ImportRun {
    private func copy(_ batch: [KeyDescription]) throws(CommandFailure) {
        var walks = batch.compactMap(\.walk)
        var started: Set<Int> = []
        while let pages = try advance(&walks, on: source) {
            var writes: [(index: Int, command: Words)] = []
            for (index, page) in pages where walks[index].failure == nil {
                guard page.allSatisfy({ $0.allSatisfy { $0.count <= wordBytesMax } }) else {
                    walks[index].fail("it has a value of over \(ByteText.rounded(wordBytesMax)) (cache.valueMax)")
                    continue
                }
                if walks[index].kind != .string, started.insert(index).inserted {
                    writes.append((index, words("DEL", walks[index].key)))
                }
                writes += page.map { (index, $0) }
            }
            try write(writes, of: &walks)
        }
        for walk in walks { if let failure = walk.failure { remember(failure, for: walk.key) } }
        // An application would take half a list for a whole one.
        _ = try target.send(started.filter { walks[$0].failure != nil }.map { words("DEL", walks[$0].key) })
    }

    private func write(_ writes: [(index: Int, command: Words)], of walks: inout [KeyWalk]) throws(CommandFailure) {
        for ((index, command), reply) in zip(writes, try target.send(writes.map(\.command))) {
            pass.bytes += command.reduce(0) { $0 + $1.count }
            if let error = reply.errorText {
                walks[index].fail("the target refused it: \(error)")
            } else if reply == .array([]) {
                // Only XCLAIM answers so.
                remember("copied without the pending entries whose messages were deleted", for: walks[index].key)
            }
        }
    }

    private func remember(_ reason: String, for key: [UInt8]) {
        if reasons.count < ImportReport.namedMax { reasons[key] = reason }
    }
}

// MARK: - Comparing

extension ImportRun {
    private func compare(_ batch: [KeyDescription]) throws(CommandFailure) {
        let copies = try KeyDescription.of(batch.map(\.key), on: target, withSize: false)
        var alike: [KeyDescription] = []
        // A hash ends with its last field, which its own time to live does not show.
        let missing = zip(batch, copies).filter { $0.kind == .hash && $1.isAbsent }.map(\.0.key)
        let ended = Set(try KeyDescription.of(missing, on: source, withSize: false).filter(\.isAbsent).map(\.key))
        for (original, copy) in zip(batch, copies) where !ended.contains(original.key) {
            if let reason = difference(original, copy) { differs(original, reason) } else { alike.append(original) }
        }
        var ours = alike.compactMap(\.walk)
        var theirs = alike.compactMap(\.walk)
        while try advance(&ours, on: source) != nil { _ = try advance(&theirs, on: target) }
        while try advance(&theirs, on: target) != nil {}
        for (index, original) in alike.enumerated() {
            if let failure = ours[index].failure ?? theirs[index].failure {
                differs(original, failure)
            } else if ours[index].digest != theirs[index].digest {
                differs(original, "its contents differ")
            } else {
                report.equalCounts[ours[index].kind, default: 0] += 1
            }
        }
    }

    private func difference(_ original: KeyDescription, _ copy: KeyDescription) -> String? {
        if let error = original.type.errorText { return "reading it failed: \(error)" }
        guard original.kind != nil else { return "Tribe has no type \(original.type.text ?? "like it")" }
        if let error = copy.type.errorText { return "the target refused it: \(error)" }
        guard !copy.isAbsent else { return "it is missing in the target" }
        guard original.kind == copy.kind else { return "its type differs" }
        switch (original.deadline, copy.deadline) {
        case (nil, nil): return nil
        case (let ours?, let theirs?) where abs(ours - theirs) <= Self.deadlineTolerance: return nil
        default: return "its time to live differs"
        }
    }

    private func differs(_ original: KeyDescription, _ reason: String) {
        // It has expired on one side, and is about to on the other.
        if let deadline = original.deadline, deadline < HostProcess.monotonicMilliseconds + Self.deadlineTolerance {
            return
        }
        report.addDifference(original.key, reasons[original.key] ?? reason)
    }
}
