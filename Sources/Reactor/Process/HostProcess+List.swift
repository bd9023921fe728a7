import Glibc

extension HostProcess {
    /// The visible processes, sorted by id. Each argument list starts with the program.
    package static var commandLines: [(process: Int32, arguments: [String])] {
        guard let folder = unsafe opendir("/proc") else { return [] }
        defer { unsafe closedir(folder) }
        var found: [(process: Int32, arguments: [String])] = []
        while let entry = unsafe readdir(folder) {
            let name = unsafe withUnsafeBytes(of: entry.pointee.d_name) { bytes in
                unsafe String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            guard let process = Int32(name), let text = contents(ofFile: "/proc/\(name)/cmdline") else { continue }
            let arguments = text.split(separator: "\0", omittingEmptySubsequences: false).dropLast().map(String.init)
            if !arguments.isEmpty { found.append((process, arguments)) }
        }
        return found.sorted { $0.process < $1.process }
    }
}
