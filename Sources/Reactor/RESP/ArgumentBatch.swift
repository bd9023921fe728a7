/// The words of several commands, stored back to back so that they can be passed on together.
package struct ArgumentBatch: Sendable {
    private var words = ArgumentList()
    /// The end of each command's words.
    private var ends: [Int] = []

    package init() {}

    package var count: Int { ends.count }

    /// Reserves room for commands of three words.
    package mutating func reserveCapacity(commands: Int, bytes: Int) {
        words.reserveCapacity(words: 3 * commands, bytes: bytes)
        ends.reserveCapacity(commands)
    }

    package mutating func append(_ arguments: Arguments) { append { $0.append(contentsOf: arguments) } }

    /// Adds one command: the words that `write` appends to those of the earlier ones.
    package mutating func append(writing write: (inout ArgumentList) -> Void) {
        write(&words)
        ends.append(words.count)
    }

    /// Removes the commands, and returns whether the buffers are small enough to reuse.
    package mutating func recycle(bytesMax: Int) -> Bool {
        ends.removeAll(keepingCapacity: true)
        return words.recycle(footprintMax: bytesMax)
    }

    package subscript(index: Int) -> Arguments {
        @_lifetime(borrow self)
        get { words.arguments(at: (index == 0 ? 0 : ends[index - 1])..<ends[index]) }
    }
}
