package import Reactor

// Members that answers of several services have.
extension JSONWriter {
    package mutating func member(_ name: String, time: WallTime) {
        key(name)
        let time = Timestamp(time).rfc3339
        string(utf8: time.span)
    }

    package mutating func member(_ name: String, json: [UInt8]) {
        key(name)
        raw(json.span)
    }

    package mutating func member(_ name: String, duration: Interval) {
        member(name, duration.text)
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
