import Reactor
import RedisCommands

/// Parses requests into command words. A pure core, whose buffers are reused between requests.
struct UpstashReader: Sendable {
    private var json: JSONReader
    private let budget: any MemoryBudget
    /// The words of the latest command.
    private(set) var words = ArgumentList()
    /// The buffer for decoding escaped words.
    private var scratch: [UInt8] = []

    /// Long words are charged to `budget`.
    init(bodyMax: Int, budget: any MemoryBudget) {
        var limits = JSONLimits(bytesMax: bodyMax)
        limits.loneSurrogates = .replaced
        json = JSONReader(limits: limits)
        self.budget = budget
    }
}

// MARK: - JSON

extension UpstashReader {
    /// Reads `["SET","k",1]` into `words`.
    mutating func readCommand(_ body: Span<UInt8>) throws(CommandError) {
        words.removeAll()
        guard !body.isEmpty else { throw .emptyCommand }
        defer { trim() }
        if let failure = Self.readCommand(body, &json, &words, &scratch, budget) {
            throw failure == .badArgument ? .unreadableCommand : failure
        }
    }

    private static func readCommand(
        _ body: Span<UInt8>, _ json: inout JSONReader, _ words: inout ArgumentList, _ scratch: inout [UInt8],
        _ budget: any MemoryBudget
    ) -> CommandError? {
        do throws(JSONError) {
            let value = try json.read(body)
            return appendWords(value, into: &words, &scratch, budget)
        } catch {
            return .unreadableCommand
        }
    }

    /// Reads a batch that runs whole or not at all.
    mutating func readTransaction(_ body: Span<UInt8>) throws(CommandError) -> ArgumentBatch {
        let batch = try readBatch(body)
        for index in 0..<batch.count where batch[index].count == 0 { throw .unreadablePipeline }
        return batch
    }

    /// Reads `[["SET","k",1],["GET","k"]]`. A command with a bad argument is left without words, and must fail alone:
    /// Upstash's SDK joins unrelated calls into one pipeline.
    mutating func readBatch(_ body: Span<UInt8>) throws(CommandError) -> ArgumentBatch {
        guard !body.isEmpty else { throw .emptyPipeline }
        defer { trim() }
        var batch = ArgumentBatch()
        if let failure = Self.readBatch(body, into: &batch, &json, &words, &scratch, budget) { throw failure }
        return batch
    }

    private static func readBatch(
        _ body: Span<UInt8>, into batch: inout ArgumentBatch, _ json: inout JSONReader, _ words: inout ArgumentList,
        _ scratch: inout [UInt8], _ budget: any MemoryBudget
    ) -> CommandError? {
        do throws(JSONError) {
            let value = try json.read(body)
            return appendCommands(value, into: &batch, &words, &scratch, budget)
        } catch {
            return .unreadablePipeline
        }
    }

    private mutating func trim() {
        if scratch.capacity > UpstashLimits.reusedBufferMax { scratch = [] }
    }

    private static func appendCommands(
        _ value: borrowing JSONValue, into batch: inout ArgumentBatch, _ words: inout ArgumentList,
        _ scratch: inout [UInt8], _ budget: any MemoryBudget
    ) -> CommandError? {
        guard var commands = value.elements else { return .unreadablePipeline }
        while let command = commands.next() {
            guard batch.count < UpstashLimits.commandsMax else { return .tooManyCommands }
            words.removeAll()
            if let failure = appendWords(command, into: &words, &scratch, budget) {
                guard failure == .badArgument else {
                    return failure == .unreadableCommand ? .unreadablePipeline : failure
                }
                words.removeAll()
            }
            batch.append(words.arguments)
        }
        return batch.count == 0 ? .emptyPipeline : nil
    }

    /// Appends an array's elements to `words`, or returns an error. Numbers are copied verbatim, with all their digits.
    private static func appendWords(
        _ command: borrowing JSONValue, into words: inout ArgumentList, _ scratch: inout [UInt8],
        _ budget: any MemoryBudget
    ) -> CommandError? {
        guard var elements = command.elements else { return .unreadableCommand }
        while let element = elements.next() {
            switch element.kind {
            case .number, .boolean:
                words.append(element.span)
            case .string:
                guard let text = element.utf8(scratch: &scratch), words.append(text, chargedTo: budget) else {
                    return .outOfMemory
                }
            case .null, .array, .object:
                return .badArgument
            }
        }
        return words.count == 0 ? .emptyCommand : nil
    }
}

// MARK: - Paths

extension UpstashReader {
    /// Reads the path, then the body as one word, then the query into `words`. `blob` is the body's own block, if any.
    mutating func readPath(
        _ path: Span<UInt8>, query: Span<UInt8>, body: Span<UInt8>, blob: Blob?
    ) throws(CommandError) {
        try readSegments(path)
        if let blob, blob.count >= UpstashLimits.blobMin {
            words.append(blob)
        } else if !body.isEmpty {
            guard words.append(body, chargedTo: budget) else { throw .outOfMemory }
        }
        try readQuery(query)
    }

    /// Reads a path alone. It is split and then decoded: an encoded slash is part of a word.
    mutating func readSegments(_ path: Span<UInt8>) throws(CommandError) {
        words.removeAll()
        var start = 1
        while start <= path.count {
            let end = path.firstIndex(of: UInt8(ascii: "/"), from: start) ?? path.count
            scratch.removeAll(keepingCapacity: true)
            do throws(PercentError) {
                try PercentCoding.decode(segment: path.extracting(start..<end), appendingTo: &scratch)
            } catch {
                throw .unreadableCommand
            }
            takeScratch()
            start = end + 1
        }
    }

    /// Reads `EX=100&NX` as EX, 100 and NX. Skips `_token`.
    private mutating func readQuery(_ query: Span<UInt8>) throws(CommandError) {
        var pairs = QueryPairs(query)
        while let (name, value) = pairs.nextPair() {
            try decode(query.extracting(name))
            guard scratch != Self.tokenName else { continue }
            takeScratch()
            guard let value else { continue }
            try decode(query.extracting(value))
            takeScratch()
        }
    }

    static let tokenName = Array("_token".utf8)

    private mutating func takeScratch() {
        let word = scratch
        words.append(word.span)
    }

    private mutating func decode(_ text: Span<UInt8>) throws(CommandError) {
        scratch.removeAll(keepingCapacity: true)
        do throws(PercentError) {
            try PercentCoding.decode(query: text, appendingTo: &scratch)
        } catch {
            throw .unreadableCommand
        }
    }
}

extension ArgumentList {
    /// Appends a word. A long one becomes a blob, to be stored without another copy. Returns false if memory is short.
    fileprivate mutating func append(_ word: Span<UInt8>, chargedTo budget: any MemoryBudget) -> Bool {
        guard word.count >= UpstashLimits.blobMin else {
            append(word)
            return true
        }
        guard let blob = Blob.reserving(capacity: word.count, from: budget) else { return false }
        blob.append(word)
        append(blob)
        return true
    }
}
