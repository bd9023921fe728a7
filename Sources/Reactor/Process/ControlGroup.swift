/// The resource limits that control groups (cgroups) put on a process.
///
/// The limits of all ancestor groups apply too, so every group up to the root is checked. In a container,
/// `/proc/self/cgroup` may give the host's path, while only the container's own group is visible, as the root.
package struct ControlGroup: Sendable {
    /// In bytes. Nil if unlimited.
    package let memoryMax: Int?
    /// The CPU quota in cores, rounded up. Nil if unlimited.
    package let coresMax: Int?

    private static let root = "/sys/fs/cgroup"

    /// `membership` is the text of `/proc/self/cgroup`. `read` returns a file's text, or nil if the file is missing.
    package init(membership: String, read: (String) -> String?) {
        var memory: [Int] = []
        var cores: [Int] = []
        for line in membership.split(separator: "\n") {
            // `0::/path` for the one hierarchy of version 2; `4:memory:/path` for each of version 1.
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
            guard fields.count == 3 else { continue }
            let controllers = fields[1].split(separator: ",")
            for folder in Self.folders(of: fields[2]) {
                if fields[1].isEmpty {
                    memory += [Self.number(read("\(Self.root)\(folder)/memory.max"))].compactMap(\.self)
                    cores += [Self.cores(read("\(Self.root)\(folder)/cpu.max"))].compactMap(\.self)
                }
                if controllers.contains("memory") {
                    let limit = read("\(Self.root)/memory\(folder)/memory.limit_in_bytes")
                    memory += [Self.number(limit)].compactMap(\.self)
                }
                if controllers.contains("cpu") {
                    let folder = "\(Self.root)/cpu\(folder)/cpu.cfs_"
                    let text = [read(folder + "quota_us"), read(folder + "period_us")].compactMap(\.self)
                    cores += [Self.cores(text.joined(separator: " "))].compactMap(\.self)
                }
            }
        }
        memoryMax = memory.min()
        coresMax = cores.min()
    }

    /// For `/a/b`, returns the root (an empty string), `/a` and `/a/b`.
    private static func folders(of path: String) -> [String] {
        let names = path.split(separator: "/").map(String.init)
        // A process outside its namespace has a path that begins with `..`.
        guard !names.contains("..") else { return [""] }
        return (0...names.count).map { count in names.prefix(count).map { "/" + $0 }.joined() }
    }

    /// Returns nil for "unlimited", which is `max` in version 2 and a huge number in version 1.
    private static func number(_ text: String?) -> Int? {
        guard let text, let number = Int(text.filter { !$0.isWhitespace }), number > 0, number < 1 << 60 else {
            return nil
        }
        return number
    }

    /// Converts a quota and its period to cores: `150000 100000` gives 2.
    private static func cores(_ text: String?) -> Int? {
        let numbers = (text ?? "").split(whereSeparator: \.isWhitespace).map { Int($0) }
        guard numbers.count == 2, let quota = numbers[0], let period = numbers[1], quota > 0, period > 0 else {
            return nil
        }
        return (quota + period - 1) / period
    }
}
