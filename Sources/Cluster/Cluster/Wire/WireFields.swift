// Field encodings for disk and network. Lengths and list counts take 4 bytes, and a flag precedes an optional value.

extension WireWriter {
    package mutating func append(data: [UInt8]) {
        append(UInt32(data.count))
        append(raw: data)
    }

    package mutating func append(text: String) {
        append(UInt32(text.utf8.count))
        append(span: text.utf8.span)
    }

    @inlinable
    package mutating func append<Value>(optional value: Value?, _ write: (inout WireWriter, Value) -> Void) {
        append(value != nil)
        if let value { write(&self, value) }
    }

    @inlinable
    package mutating func append<Value>(list values: [Value], _ write: (inout WireWriter, Value) -> Void) {
        append(UInt32(values.count))
        for value in values { write(&self, value) }
    }

    package mutating func append(count: Int) { append(UInt64(clamping: count)) }
}

extension WireReader {
    package mutating func data() throws(WireError) -> [UInt8] {
        try raw(Int(try number(UInt32.self)))
    }

    package mutating func text() throws(WireError) -> String {
        let bytes = try span(Int(try number(UInt32.self)))
        guard let text = try? UTF8Span(validating: bytes) else { throw .invalid }
        return String(copying: text)
    }

    @inlinable
    package mutating func optional<Value>(
        _ read: (inout WireReader) throws(WireError) -> Value
    ) throws(WireError) -> Value? {
        try flag() ? try read(&self) : nil
    }

    @inlinable
    package mutating func list<Value>(
        max: Int, _ read: (inout WireReader) throws(WireError) -> Value
    ) throws(WireError) -> [Value] {
        let count = Int(try number(UInt32.self))
        guard count <= max else { throw .tooLong }
        var values: [Value] = []
        // Each value takes at least one byte, so a forged count cannot reserve much memory.
        values.reserveCapacity(min(count, remaining))
        for _ in 0..<count { values.append(try read(&self)) }
        return values
    }

    package mutating func count() throws(WireError) -> Int {
        guard let count = Int(exactly: try number(UInt64.self)) else { throw .invalid }
        return count
    }

    package mutating func optionalNumber() throws(WireError) -> UInt64? {
        try flag() ? try number() : nil
    }

    package mutating func optionalData() throws(WireError) -> [UInt8]? {
        try flag() ? try data() : nil
    }

    package mutating func optionalText() throws(WireError) -> String? {
        try flag() ? try text() : nil
    }
}
