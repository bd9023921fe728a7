import Reactor

/// Limits on JSON documents and their paths. A document's size is limited like that of any value.
enum DocumentLimits {
    static let depthMax = 128
    /// Values and member names. Each takes 12 bytes of tape while a command runs.
    static let nodesMax = 1 << 22
    /// A path may have this many more matches than its document has nodes, which only duplicates can cause.
    static let spareMatchesMax = 50_000
    static let pathBytesMax = 4 << 10
    /// Filters and parentheses within each other.
    static let filterDepthMax = 32
    /// Levels of a value in JSON.RESP. Nodes exchange replies of 40 levels, and paths and transactions add some.
    static let replyDepthMax = 37

    static var reader: JSONLimits {
        JSONLimits(
            depthMax: depthMax, nodesMax: nodesMax, bytesMax: Int(UInt32.max), repeatedNames: .leftToFields
        )
    }
}

/// The work and the reply bytes that one command has left. Paths such as `$..*..*` and nested filters multiply both.
///
/// A step is about one visit of a value. Each document adds steps for its size, up to a limit that keeps a node from
/// seeming dead. A search that a filter repeats for each candidate can multiply, so its allowance does not grow.
struct DocumentBudget {
    private var steps = 1_000_000
    private var repeatedSteps = 1_000_000
    /// How many repeated searches are under way, within each other.
    var repetitions = 0
    private var replyBytes = 0
    private let replyBytesMax: Int

    /// Enough for a filter that holds each value against a range.
    private static var stepsPerNode: Int { 48 }
    private static var documentStepsMax: Int { 16_000_000 }
    private static var bytesPerStep: Int { 64 }
    /// For work that allocates memory or reads a fraction.
    static var slowSteps: Int { 12 }

    init(replyBytesMax: Int) { self.replyBytesMax = replyBytesMax }

    mutating func allow(for document: JSONDocument) {
        steps = min(steps + Self.stepsPerNode * Self.steps(for: document), Self.documentStepsMax)
    }

    static func steps(for document: JSONDocument) -> Int { document.nodes.count + document.source.count / bytesPerStep }

    mutating func spend(_ count: Int = 1, bytes: Int = 0) throws(CommandError) {
        let cost = count + bytes / Self.bytesPerStep
        steps -= cost
        if repetitions > 0 { repeatedSteps -= cost }
        guard steps >= 0, repeatedSteps >= 0 else { throw .tooManySteps }
    }

    /// Call it before these bytes are copied for the reply.
    mutating func reserve(_ bytes: Int) throws(CommandError) {
        replyBytes += bytes
        guard replyBytes <= replyBytesMax else { throw .replyExceeds(replyBytesMax) }
    }
}

extension CommandError {
    static let tooManySteps = CommandError(
        "ERR the path takes too many steps in this document: use fewer '..', wildcards or filters")
    static let pathTooLong = CommandError("ERR a path has at most \(DocumentLimits.pathBytesMax) bytes")
    static let documentTooDeep = CommandError("ERR a JSON document has at most \(DocumentLimits.depthMax) levels")
    static let noDocument = CommandError("ERR could not perform this operation on a key that doesn't exist")
    static let notAtRoot = CommandError("ERR new objects must be created at the root")

    static func documentTooLarge(_ bytesMax: Int) -> CommandError {
        CommandError("ERR a JSON document has at most \(bytesMax) bytes (cache.valueMax)")
    }
}
