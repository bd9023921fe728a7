import Glibc
import Reactor
import Synchronization

// libFuzzer's entry points. FUZZ_SUBJECT names the subject; without it the program lists the subjects, each with its
// longest input. FUZZ_SEEDS names a folder to write the subject's seeds to.

private let chosen = Mutex<(any FuzzSubject)?>(nil)

@_cdecl("LLVMFuzzerInitialize")
public func chooseSubject(_ argumentCount: OpaquePointer?, _ arguments: OpaquePointer?) -> CInt {
    guard let name = HostProcess.environment("FUZZ_SUBJECT") else {
        for type in FuzzSubjects.all { print(type.name, type.lengthMax) }
        exit(0)
    }
    do {
        try chosen.withLock { subject in subject = try start(name) }
    } catch {
        fatalError("\(name) cannot start: \(error)")
    }
    return 0
}

private func start(_ name: String) throws -> any FuzzSubject {
    guard let subject = try FuzzSubjects.named(name)?.init() else { fatalError("there is no subject \(name)") }
    if let folder = HostProcess.environment("FUZZ_SEEDS") {
        for (number, seed) in subject.seeds.enumerated() {
            try HostFile.replace("\(folder)/seed-\(number)", with: seed)
        }
    }
    return subject
}

@_cdecl("LLVMFuzzerTestOneInput")
public func runSubject(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: start, count: count))
    chosen.withLock { subject in _ = subject?.run(input) }
    return 0
}
