extension JobAnswer? {
    /// Whether it is the part of a file at `offset`, and not the last.
    func hasMore(after offset: UInt64) -> Bool {
        if case .filePart(let part) = self { offset + UInt64(part.bytes.count) < part.size } else { false }
    }
}
