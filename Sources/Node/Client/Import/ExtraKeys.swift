import Glibc
import Reactor

/// The keys that only the target has. After an earlier import, they are the queues and sessions that have ended since.
struct ExtraKeys {
    private let source: ImportServer
    private let target: ImportServer
    private var found: Set<[UInt8]> = []
    /// Keys beyond `foundMax` are only counted.
    private var unlistedCount = 0
    private(set) var deletedCount = 0

    /// The channels keep their log under these names.
    private static let ownPrefix = "tribe:channels:"
    private static let foundMax = 1_000_000
    private static let keysPerStep = 500
    /// The keys that a question at the terminal shows.
    private static let shownMax = 10

    /// Searches the target.
    init(source: ImportServer, target: ImportServer) throws(CommandFailure) {
        self.source = source
        self.target = target
        var hashes: Words = []
        try target.scan { keys throws(CommandFailure) in
            let keys = keys.filter { !$0.starts(with: Self.ownPrefix.utf8) }
            let ending = HostProcess.monotonicMilliseconds + ImportRun.deadlineTolerance
            // A key may have expired in the source, and be about to in the target.
            for extra in try KeyDescription.of(try absentFromSource(keys), on: target, withSize: false)
            where !extra.isAbsent && extra.deadline ?? .max >= ending {
                guard found.count < Self.foundMax else {
                    unlistedCount += 1
                    continue
                }
                found.insert(extra.key)
                if extra.kind == .hash { hashes.append(extra.key) }
            }
        }
        if !hashes.isEmpty { try forgetEnded(among: hashes) }
    }

    /// A hash also ends with its last field, which its own deadline does not show.
    private mutating func forgetEnded(among hashes: Words) throws(CommandFailure) {
        usleep(UInt32(ImportRun.deadlineTolerance) * 1_000)
        for start in stride(from: 0, to: hashes.count, by: Self.keysPerStep) {
            let keys = Array(hashes[start...].prefix(Self.keysPerStep))
            for hash in try KeyDescription.of(keys, on: target, withSize: false) where hash.isAbsent {
                found.remove(hash.key)
            }
        }
    }

    var count: Int { found.count + unlistedCount }

    func names(max: Int) -> [String] { found.prefix(max).map(ImportReport.name).sorted() }

    mutating func delete(asksFirst: Bool) throws(CommandFailure) {
        let examples = names(max: Self.shownMax).joined(separator: ", ")
        let question = "Keys that only \(target.url) has: \(count), such as \(examples). Delete them?"
        guard count > 0, !asksFirst || Terminal.confirm(question) else { return }

        var rest = ArraySlice(found)
        while !rest.isEmpty {
            let keys = try absentFromSource(Array(rest.prefix(Self.keysPerStep)))
            rest = rest.dropFirst(Self.keysPerStep)
            // The order of these deletions does not matter, so they may wait at a rate limit.
            for (key, answer) in zip(keys, try target.read(keys.map { words("DEL", $0) })) {
                if let error = answer.reply.errorText {
                    throw CommandFailure(kind: .negative, message: Terminal.plain("the target refused DEL: \(error)"))
                }
                found.remove(key)
                deletedCount += 1
            }
        }
    }

    /// An error is no proof: the key may be on another primary of a Redis Cluster, or hidden from the source's user.
    private func absentFromSource(_ keys: [[UInt8]]) throws(CommandFailure) -> [[UInt8]] {
        zip(keys, try source.read(keys.map { words("TYPE", $0) })).filter { $1.reply.text == "none" }.map(\.0)
    }
}
