import JobEngine
import Reactor
import Web

// Sequences in requests and in answers.

extension JobSequence {
    private enum DeathWord: String, CaseIterable {
        case `continue`, block
    }

    private static let keyShape = JSONShape<String>.text("text of 1 to \(keyBytesMax) bytes without control characters")
    {
        JobName.isValid($0) && $0.utf8.count <= keyBytesMax ? $0 : nil
    }

    /// `blocksOnDeath` is nil if the caller has left it to the default.
    typealias Given = (key: String, blocksOnDeath: Bool?)

    private static let objectShape = JSONShape<Given>.object { fields in
        let key = fields.required("key", keyShape)
        let onDead = fields.optional("onDead", .word as JSONShape<DeathWord>)
        return key.map { ($0, onDead.map { $0 == .block }) }
    }

    /// A key, or an object with one.
    static let shape = JSONShape<Given> { value, errors in
        value.kind == .object ? objectShape.read(value, errors) : keyShape.read(value, errors).map { ($0, nil) }
    }

    fileprivate func write(to json: inout JSONWriter) {
        json.member("key", key)
        json.member("onDead", (blocksOnDeath ? DeathWord.block : .continue).rawValue)
    }
}

extension SequencePosition {
    func write(to json: inout JSONWriter) {
        if !isImplicit { json.object("sequence", sequence.write) }
        if let behind { json.member("behind", behind.description) }
    }
}

extension SequenceOverview {
    func write(to json: inout JSONWriter) {
        json.member("waiting", waiting)
        json.array("items") { json in for sequence in oldest { json.object(sequence.write) } }
    }
}

extension WaitingSequence {
    fileprivate func write(to json: inout JSONWriter) {
        json.member("key", first.summary.sequencePosition?.sequence.key ?? "")
        json.member("waiting", waiting)
        json.member("since", time: since)
        json.object("first") { json in
            first.summary.write(to: &json)
            first.writeLastError(to: &json)
        }
    }
}
