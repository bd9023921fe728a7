package import Cluster
package import Reactor

/// Reads that go to another node in one message, each about one key. What they ask, and what is answered, is for those
/// who write and read it.
package struct ForwardedReads: Hashable, Sendable {
    package let number: ForwardNumber
    /// When they are no longer waited for, milliseconds since 1970 by the clock of the node that asks.
    package let deadline: UInt64
    /// Of each its partition, the length of what it asks, and that.
    let items: [UInt8]

    /// Shows them in their order.
    package func show(_ body: (_ index: Int, PartitionID, _ question: Span<UInt8>) -> Void) {
        do throws(WireFault) { try Self.walk(items.span, body) } catch { preconditionFailure("reads were not checked") }
    }

    static func walk(
        _ items: Span<UInt8>, _ body: (_ index: Int, PartitionID, _ question: Span<UInt8>) -> Void
    ) throws(WireFault) {
        var reader = WireReader(items)
        var index = 0
        while reader.remaining > 0 {
            let partition = try reader.number(UInt16.self)
            guard partition < PartitionID.count, index <= UInt16.max else { throw .invalid }
            let question = try reader.span(Int(try reader.number(UInt32.self)))
            body(index, PartitionID(rawValue: partition), question)
            index += 1
        }
    }
}

/// What came of some of them.
package struct ForwardedReadAnswers: Hashable, Sendable {
    /// Of the message that asked.
    package let number: ForwardNumber
    /// Of each the place of its question, whether it is answered, the length of the answer, and that.
    let items: [UInt8]

    /// Shows them. `answer`: nil if it is to be asked again, as other requests are.
    package func show(_ body: (_ index: Int, _ answer: Span<UInt8>?) -> Void) {
        do throws(WireFault) {
            try Self.walk(items.span, body)
        } catch {
            preconditionFailure("answers were not checked")
        }
    }

    static func walk(
        _ items: Span<UInt8>, _ body: (_ index: Int, _ answer: Span<UInt8>?) -> Void
    ) throws(WireFault) {
        var reader = WireReader(items)
        while reader.remaining > 0 {
            let index = Int(try reader.number(UInt16.self))
            guard try reader.flag() else {
                body(index, nil)
                continue
            }
            body(index, try reader.span(Int(try reader.number(UInt32.self))))
        }
    }
}

/// Collects answers that go back in one message.
package struct ReadAnswersWriter {
    private let number: ForwardNumber
    private var writer = WireWriter()

    package init(_ number: ForwardNumber) {
        self.number = number
    }

    package var isEmpty: Bool { writer.bytes.isEmpty }

    /// Whether a further answer of so many bytes should go with the next message.
    package func isFull(for count: Int) -> Bool { !isEmpty && writer.bytes.count + count > ExchangeCodec.shortMax / 2 }

    package mutating func append(_ index: Int, _ answer: OutputBuffer) {
        append(index) { $0.append(contentsOf: answer) }
    }

    package mutating func append(_ index: Int, _ write: (inout WireWriter) -> Void) {
        writer.append(UInt16(index))
        writer.append(true)
        writer.append(sized: write)
    }

    package mutating func appendUnanswered(_ index: Int) {
        writer.append(UInt16(index))
        writer.append(false)
    }

    package var answers: ForwardedReadAnswers { ForwardedReadAnswers(number: number, items: writer.bytes) }
}
