/// The data directory of one machine: files that are replaced as a whole (write, sync, rename), and journals that grow.
///
/// Until its sync is done, a write is nothing that a start would find for sure: a crash loses any of those under way,
/// in any combination, for nothing orders two files but a sync. Of a journal it loses an end: its records have
/// checksums, and none counts behind one that is broken.
struct SimulatedDisk {
    private struct Write {
        let token: UInt64
        let name: String
        let bytes: [UInt8]
        let isRecord: Bool
    }

    /// The files that a process finds at startup.
    private(set) var files: [String: [UInt8]] = [:]
    /// In the order in which they were asked for, which is the order in which they are done.
    private var pending: [Write] = []
    private var lastDone = SimulatedTime.zero

    /// When the write will be done, if nothing crashes before. `duration`: microseconds of its own.
    mutating func write(
        _ token: UInt64, name: String, _ bytes: [UInt8], isRecord: Bool, at now: SimulatedTime, duration: UInt64
    ) -> SimulatedTime {
        pending.append(Write(token: token, name: name, bytes: bytes, isRecord: isRecord))
        lastDone = max(lastDone, now).after(microseconds: duration)
        return lastDone
    }

    /// False: a crash took the write.
    mutating func complete(_ token: UInt64) -> Bool {
        guard let index = pending.firstIndex(where: { $0.token == token }) else { return false }
        finish(pending.remove(at: index))
        return true
    }

    private mutating func finish(_ write: Write) {
        if write.isRecord {
            files[write.name, default: []] += write.bytes
        } else {
            files[write.name] = write.bytes
        }
    }

    /// `survives`: asked for each write under way, whether it got there just in time.
    mutating func crash(survives: () -> Bool) {
        var broken: Set<String> = []
        for write in pending {
            if survives(), !broken.contains(write.name) {
                finish(write)
            } else if write.isRecord {
                broken.insert(write.name)
            }
        }
        pending.removeAll()
        lastDone = .zero
    }

    mutating func restore(_ backup: [String: [UInt8]]) {
        wipe()
        files = backup
    }

    mutating func wipe() {
        self = SimulatedDisk()
    }
}
