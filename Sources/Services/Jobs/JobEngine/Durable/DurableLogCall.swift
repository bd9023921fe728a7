package import Cluster

/// A request to the log of a durable database, as a `JobCommand` or a `JobQuery` carries it:
///
///     call  database 1 | kind 1 | fields
package struct DurableLogCall: Hashable, Sendable {
    /// The database number that clients use.
    package let database: UInt8
    package let request: DurableLogRequest

    private enum Kind: UInt8 {
        case claim = 1
        case append = 2
        case check = 3
        case page = 4
        case figures = 5
        case checkRange = 6
    }

    package init(database: UInt8, _ request: DurableLogRequest) {
        self.database = database
        self.request = request
    }

    package func partition(of count: Int) -> JobPartitionID { JobPartitionID(logOf: database, count: count) }

    func write(to writer: inout WireWriter) {
        writer.append(database)
        switch request {
        case .claim: writer.append(Kind.claim.rawValue)
        case .append(let append):
            writer.append(Kind.append.rawValue)
            for number in [append.epoch, append.number] { writer.append(number) }
            writer.append(data: append.base)
            writer.append(data: append.tail)
            writer.append(optional: append.seals) { $0.append($1) }
            for count in [append.size.keys, append.size.bytes] { writer.append(count: count) }
        case .check(let epoch, let last):
            writer.append((request.needsLatestProtocol ? Kind.checkRange : .check).rawValue)
            writer.append(epoch)
            writer.append(last.lowerBound)
            if request.needsLatestProtocol { writer.append(last.upperBound) }
        case .page(let epoch, let lane, let from):
            writer.append(Kind.page.rawValue)
            writer.append(epoch)
            writer.append(lane.rawValue)
            writer.append(from)
        case .figures: writer.append(Kind.figures.rawValue)
        }
    }

    /// - Parameter isChange: whether the call came as a command. A change in a query would reach only one copy.
    init(reading reader: inout WireReader, isChange: Bool) throws(WireError) {
        database = try reader.number()
        let kind = try reader.word(Kind.self)
        switch kind {
        case .claim: request = .claim
        case .append:
            var append = DurableAppend(epoch: try reader.number(), number: try reader.number())
            append.base = try reader.data()
            append.tail = try reader.data()
            append.seals = try reader.optionalNumber()
            append.size = DurableSize(keys: try reader.count(), bytes: try reader.count())
            request = .append(append)
        case .check, .checkRange:
            let epoch = try reader.number(UInt64.self)
            let lowest = try reader.number(UInt64.self)
            let highest = kind == .check ? lowest : try reader.number()
            guard kind == .check || lowest < highest else { throw .invalid }
            request = .check(epoch: epoch, last: lowest...highest)
        case .page: request = .page(epoch: try reader.number(), lane: try reader.word(), from: try reader.number())
        case .figures: request = .figures
        }
        guard request.isChange == isChange else { throw .invalid }
    }
}

extension JobQuery {
    var isCheck: Bool { if case .durable(let call) = self { call.request.isCheck } else { false } }
}

extension JobPartitionID {
    /// The partition, out of `count`, that holds the log of this durable database.
    package init(logOf database: UInt8, count: Int) { self.init(rawValue: UInt16(Int(database) % count)) }
}

extension DurableLogAnswer {
    func write(to writer: inout WireWriter) {
        for number in [state.epoch, state.last, state.start, state.sealed] { writer.append(number) }
        for count in [state.size.keys, state.size.bytes] { writer.append(count: count) }
        for flag in [state.hasGarbage, isDiskShort] { writer.append(flag) }
        writer.append(list: chunks) { writer, chunk in
            writer.append(chunk.number)
            writer.append(chunk.epoch)
            writer.append(data: chunk.bytes)
        }
    }

    init(reading reader: inout WireReader) throws(WireError) {
        self.init(DurableLogState())
        state.epoch = try reader.number()
        state.last = try reader.number()
        state.start = try reader.number()
        state.sealed = try reader.number()
        state.size = DurableSize(keys: try reader.count(), bytes: try reader.count())
        state.hasGarbage = try reader.flag()
        isDiskShort = try reader.flag()
        chunks = try reader.list(max: Self.chunksMax) { reader throws(WireError) in
            DurableChunk(number: try reader.number(), epoch: try reader.number(), bytes: try reader.data())
        }
    }
}
