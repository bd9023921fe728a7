/// The 16-bit flags field of a record's header.
struct RecordFlags: BitwiseCopyable {
    private(set) var rawValue: UInt16

    /// Kind of value: bits 0 to 3.
    var kind: UInt8 {
        get { UInt8(truncatingIfNeeded: rawValue & 0xF) }
        set { rawValue = rawValue & ~0xF | UInt16(newValue & 0xF) }
    }

    /// Content type as a `ContentTypeCode`: bits 4 to 7.
    var contentType: UInt8 {
        get { UInt8(truncatingIfNeeded: rawValue >> 4 & 0xF) }
        set { rawValue = rawValue & ~0xF0 | UInt16(newValue & 0xF) << 4 }
    }

    /// Accesses since the record joined its queue, at most `EvictionQueues.frequencyMax`: bits 8 and 9.
    var frequency: UInt8 {
        @inline(__always)
        get { UInt8(truncatingIfNeeded: rawValue >> 8 & 3) }
        set { rawValue = rawValue & ~0x300 | UInt16(newValue & 3) << 8 }
    }

    /// Whether the record is in the main queue rather than the small one.
    var isMain: Bool {
        get { rawValue & 1 << 10 != 0 }
        set { set(1 << 10, newValue) }
    }

    /// The value is a `Blob`, and the record holds one reference to it.
    var hasBlob: Bool {
        get { rawValue & 1 << 11 != 0 }
        set { set(1 << 11, newValue) }
    }

    /// The record has an extras section (stale deadline, tags, content type and encoding) between its header and key.
    var hasExtras: Bool {
        get { rawValue & 1 << 12 != 0 }
        set { set(1 << 12, newValue) }
    }

    /// The record is in the queue that eviction never visits: see `MemoryAccount.neverEvicts`.
    var isNeverEvicted: Bool {
        get { rawValue & 1 << 13 != 0 }
        set { set(1 << 13, newValue) }
    }

    /// The value is a `StoredTree`, and the record holds the reference to it.
    var hasTree: Bool {
        get { rawValue & 1 << 14 != 0 }
        set { set(1 << 14, newValue) }
    }

    /// Whether the record has an extras section, or its value is a blob or a structure.
    @inline(__always)
    var isSpecial: Bool { rawValue & (0xF | 1 << 11 | 1 << 12) != 0 }

    /// The block holds a record. Memory that was never used reads as zero, so it is not live.
    var isLive: Bool { rawValue & 1 << 15 != 0 }

    static let free = RecordFlags(rawValue: 0)
    static let live = RecordFlags(rawValue: 1 << 15)

    private init(rawValue: UInt16) {
        self.rawValue = rawValue
    }

    private mutating func set(_ bit: UInt16, _ isOn: Bool) {
        rawValue = isOn ? rawValue | bit : rawValue & ~bit
    }
}
