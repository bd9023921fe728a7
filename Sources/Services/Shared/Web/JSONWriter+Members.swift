package import Reactor

// Members that answers of several services have.
extension JSONWriter {
    /// `milliseconds`: since 1970.
    package mutating func member(_ name: String, time milliseconds: UInt64) {
        key(name)
        let range = Timestamp.range
        let time = Timestamp(milliseconds: min(Int64(clamping: milliseconds), range.upperBound)).rfc3339
        string(utf8: time.span)
    }

    package mutating func member(_ name: String, json: [UInt8]) {
        key(name)
        raw(json.span)
    }

    package mutating func member(_ name: String, duration milliseconds: UInt64) {
        member(name, DurationText.render(.milliseconds(Int64(clamping: milliseconds))))
    }

    package mutating func member(_ name: String, number: UInt64) {
        key(name)
        integer(number)
    }

    package mutating func member(_ name: String, texts: [String]) {
        array(name) { json in for text in texts { json.string(text) } }
    }

    package mutating func nullMember(_ name: String) {
        key(name)
        null()
    }
}
