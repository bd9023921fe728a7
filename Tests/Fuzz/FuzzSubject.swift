// This folder is built in two ways. With TRIBE_FUZZ set it is one program for libFuzzer (`scripts/soak fuzz`).
// Otherwise it is a test target that runs each subject on its seeds and on its folder of Tests/Corpus.
//
// To replay a finding, put the input into Tests/Corpus/<subject>. It stays there as a regression test.

/// A parser, and the properties that it must keep for any input.
protocol FuzzSubject {
    /// Also the name of its folder in Tests/Corpus, if it has one.
    static var name: String { get }
    /// Bytes of the longest input that the fuzzer makes.
    static var lengthMax: Int { get }
    /// Valid inputs, in addition to the corpus.
    var seeds: [[UInt8]] { get }

    /// Does all the setup, so that an input costs none.
    init() throws

    /// Traps if a property is broken. Returns whether the parser accepted the input.
    func run(_ input: [UInt8]) -> Bool
}

extension FuzzSubject {
    static var lengthMax: Int { 1_024 }
    var seeds: [[UInt8]] { [] }
}

enum FuzzSubjects {
    static var all: [any FuzzSubject.Type] {
        [
            FuzzFrames.self, FuzzHTTPHeads.self, FuzzJSON.self, FuzzRESP.self, FuzzJobs.self, FuzzRaft.self,
            FuzzReplication.self, FuzzEntries.self, FuzzElements.self, FuzzStructures.self, FuzzSnapshots.self,
            FuzzLuaJSON.self, FuzzLuaPatterns.self, FuzzLuaMessagePack.self, FuzzLuaStruct.self, FuzzCron.self,
            FuzzZones.self, FuzzBackups.self, FuzzDurableRecords.self, FuzzRedo.self, FuzzGrants.self,
            FuzzCommands.self,
            FuzzReports.self, FuzzPaths.self,
        ]
    }

    static func named(_ name: String) -> (any FuzzSubject.Type)? { all.first { $0.name == name } }
}

/// Unlike `precondition`, prints its message in an optimised build too.
func check(
    _ holds: Bool, _ message: @autoclosure () -> String = "", file: StaticString = #fileID, line: UInt = #line
) {
    if !holds { fatalError(message(), file: file, line: line) }
}

/// Checks that a value read from `input` survives being written and read again. Returns that value.
///
/// - Parameter isCanonical: a value has only one encoding, so writing it must reproduce `input`.
func roundTrip<Value: Equatable>(
    _ input: [UInt8], isCanonical: Bool = true, read: ([UInt8]) throws -> Value, write: (Value) -> [UInt8]
) -> Value? {
    guard let value = try? read(input) else { return nil }
    let written = write(value)
    check(written == input || !isCanonical && (try? read(written)) == value, "\(value) is written as \(written)")
    return value
}
