import CLibuv
import Glibc

/// Small files: settings, secrets, a node's identity. Blocking, so not for loops.
package enum HostFile {
    package struct Identity: Equatable, Sendable {
        private let device: UInt64
        private let inode: UInt64

        init(_ status: stat) {
            device = UInt64(status.st_dev)
            inode = UInt64(status.st_ino)
        }
    }

    /// A file's metadata. Symbolic links are followed.
    package struct Status: Sendable {
        package let isFile: Bool
        package let isFolder: Bool
        /// The lower 12 bits.
        package let mode: UInt32
        package let isOwn: Bool
        package let byteCount: Int
        /// How much of `byteCount` takes no room on the disk, because it was never written.
        package let holeBytes: Int
        /// Tells the file from another that has taken its name.
        package let identity: Identity
        fileprivate let group: gid_t

        /// For chmod. With 600, a node could no longer read a file that it reaches through its group.
        package var privateMode: String { !isOwn || group == HostFile.serviceGroup ? "440" : "600" }

        /// Whether anyone has access other than the owner, or the service that the file was mounted for.
        package var isOpenToOthers: Bool { Self.isOpenToOthers(mode: mode, isOwn: isOwn) }

        /// Secrets that Kubernetes (`fsGroup`) or systemd (`LoadCredential`) mount for a service belong to root, and
        /// the service reads them through its group or an access list. Both appear as group read permission, so that
        /// permission is allowed if the file belongs to another user or is read-only.
        static func isOpenToOthers(mode: UInt32, isOwn: Bool) -> Bool {
            let isMounted = !isOwn || mode & 0o200 == 0
            return mode & (isMounted ? 0o037 : 0o077) != 0
        }

        /// The mode in octal, such as `0644`.
        package var modeText: String {
            let digits = String(mode, radix: 8)
            return String(repeating: "0", count: max(0, 4 - digits.utf8.count)) + digits
        }
    }

    /// The group `tribe`, if this machine has one.
    private static let serviceGroup: UInt32? = unsafe getgrnam("tribe")?.pointee.gr_gid

    package static func share(_ path: String, mode: UInt32) throws(Failure) {
        guard unsafe chmod(path, mode) == 0 else { throw makeError(path) }
    }

    /// Lets the group `tribe` read a private file of root. Another user's file stays private, for that user's own node.
    package static func shareWithService(_ path: String) throws(Failure) {
        guard geteuid() == 0, let serviceGroup else { return }
        guard unsafe chown(path, 0, serviceGroup) == 0 else { throw makeError(path) }
        try share(path, mode: 0o440)
    }

    /// The path at the end of a chain of symbolic links. No file needs to be there yet.
    package static func resolvingLinks(_ start: String) throws(Failure) -> String {
        let linksMax = 40
        var path = start
        var bytes = [UInt8](repeating: 0, count: Int(PATH_MAX))
        for _ in 0..<linksMax {
            let count = unsafe readlink(path, &bytes, Int(PATH_MAX))
            guard count > 0 else { return path }
            let target = String(decoding: bytes[..<count], as: UTF8.self)
            path = target.hasPrefix("/") ? target : (path.lastIndex(of: "/").map { path[...$0] } ?? "") + target
        }
        throw Failure(path: start, reason: "too many symbolic links")
    }

    package static func status(of path: String) -> Status? {
        var status = stat()
        guard unsafe stat(path, &status) == 0 else { return nil }
        return Status(
            isFile: status.st_mode & S_IFMT == S_IFREG, isFolder: status.st_mode & S_IFMT == S_IFDIR,
            mode: status.st_mode & 0o7777, isOwn: status.st_uid == geteuid(), byteCount: status.st_size,
            holeBytes: max(0, status.st_size - status.st_blocks * 512),
            identity: Identity(status),
            group: status.st_gid)
    }

    /// When the file or folder was made, in nanoseconds since 1970. Zero if the file system does not say.
    package static func birthTime(of path: String) -> UInt64 { unsafe tribe_birth_time(path) }

    /// Whether there is certainly no such file. False after any other error.
    package static func isMissing(_ path: String) -> Bool { unsafe access(path, F_OK) != 0 && errno == ENOENT }

    package struct Failure: Error, CustomStringConvertible {
        package let path: String
        package let reason: String
        package let description: String

        package init(path: String, reason: String) {
            self.path = path
            self.reason = reason
            description = "\(path): \(reason)"
        }

        init(path: String, exceeding bytesMax: Int) {
            self.init(path: path, reason: "it has more than \(ByteSize.render(bytesMax))")
        }

        init(notText path: String) {
            self.path = path
            reason = "is not text: save it as UTF-8"
            description = "\(path) \(reason)"
        }
    }

    /// The error of the call that has just failed.
    static func makeError(_ path: String) -> Failure {
        Failure(path: path, reason: unsafe String(cString: strerror(errno)))
    }

    /// The requirements that a file must meet before it is read.
    package struct Demand: OptionSet, Sendable {
        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// A regular file. A pipe or a device could block or never end.
        package static let regular = Demand(rawValue: 1)
        /// Neither world-readable nor world-writable.
        package static let restricted = Demand(rawValue: 2)
        /// Accessible only to its owner, or to the service that it was mounted for (see `Status`).
        package static let ownerOnly = Demand(rawValue: 4)
    }

    /// Reads a whole file of at most `bytesMax` bytes. `demand` is checked on the open descriptor, so swapping the file
    /// at `path` cannot bypass it.
    package static func contents(of path: String, bytesMax: Int, _ demand: Demand = .regular) throws(Failure) -> [UInt8]
    {
        let descriptor = try open(path, demand)
        defer { Glibc.close(descriptor) }
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 64 << 10)
        while true {
            let count = unsafe Glibc.read(descriptor, &piece, piece.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw makeError(path) }
            guard count > 0 else { return bytes }
            bytes += piece[..<count]
            guard bytes.count <= bytesMax else { throw Failure(path: path, exceeding: bytesMax) }
        }
    }

    /// Throws if the file cannot be opened or does not meet `demand`.
    package static func check(_ path: String, _ demand: Demand) throws(Failure) {
        Glibc.close(try open(path, demand))
    }

    private static func open(_ path: String, _ demand: Demand) throws(Failure) -> Int32 {
        // Without O_NONBLOCK, opening a pipe blocks until it has a writer.
        let patience = demand.contains(.regular) ? O_NONBLOCK : 0
        let descriptor = unsafe Glibc.open(path, O_RDONLY | O_CLOEXEC | patience)
        guard descriptor >= 0 else { throw makeError(path) }
        do throws(Failure) {
            try check(descriptor, path, demand)
            return descriptor
        } catch {
            Glibc.close(descriptor)
            throw error
        }
    }

    private static func check(_ descriptor: Int32, _ path: String, _ demand: Demand) throws(Failure) {
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0 else { throw makeError(path) }
        let kind = status.st_mode & S_IFMT
        guard kind != S_IFDIR else { throw Failure(path: path, reason: "it is a folder") }
        guard kind == S_IFREG || !demand.contains(.regular) else {
            throw Failure(path: path, reason: "it is a pipe, socket or device, not a file")
        }
        let mode = "it has mode 0\(String(status.st_mode & 0o777, radix: 8)): "
        let isOpen = Status.isOpenToOthers(mode: status.st_mode & 0o7777, isOwn: status.st_uid == geteuid())
        if demand.contains(.ownerOnly), isOpen {
            let cure = Self.status(of: path)?.privateMode ?? "600"
            throw Failure(path: path, reason: mode + "other users have access to it; chmod \(cure) '\(path)'")
        }
        if demand.contains(.restricted), status.st_mode & (S_IROTH | S_IWOTH) != 0 {
            throw Failure(path: path, reason: mode + "everybody may read or change it; chmod o-rw '\(path)'")
        }
    }

    /// The folder that a file is in.
    package static func folder(of path: String) -> String {
        guard let slash = path.lastIndex(of: "/") else { return workingFolder }
        let folder = path[..<slash]
        return folder.isEmpty ? "/" : String(folder)
    }

    /// The last part of a path.
    package static func name(of path: String) -> String {
        String(path.split(separator: "/", omittingEmptySubsequences: true).last ?? "")
    }

    package static var workingFolder: String {
        var path = [CChar](repeating: 0, count: Int(PATH_MAX))
        guard unsafe getcwd(&path, path.count) != nil else { return "." }
        return String(decoding: path.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Creates a folder and any missing parents, accessible only to their owner. They outlast a power cut.
    package static func makeFolder(_ path: String) throws(Failure) {
        if let status = status(of: path) {
            guard status.isFolder else { throw Failure(path: path, reason: "it is not a folder") }
            return
        }
        let parent = folder(of: path)
        if parent != path, parent != "." { try makeFolder(parent) }
        guard unsafe mkdir(path, 0o700) == 0 || errno == EEXIST else { throw makeError(path) }
        try sync(folder: parent)
    }

    /// Creates a folder in the system's temporary directory and returns its path. Its name begins with `prefix`.
    package static func makeTemporaryFolder(prefix: String) throws(Failure) -> String {
        let pattern = (HostProcess.environment("TMPDIR") ?? "/tmp") + "/\(prefix)XXXXXX"
        var path = Array(pattern.utf8CString)
        guard unsafe mkdtemp(&path) != nil else {
            throw Failure(
                path: pattern, reason: makeError(pattern).reason + "; set TMPDIR to a folder that can be written")
        }
        return String(decoding: path.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Renames a file, replacing any file at `other`. Ignores errors.
    package static func rename(_ path: String, to other: String) { _ = unsafe Glibc.rename(path, other) }

    /// Renames a file within one folder, or throws. The new name is durable when this returns.
    package static func move(_ path: String, to other: String) throws(Failure) {
        guard unsafe Glibc.rename(path, other) == 0 else { throw makeError(other) }
        try sync(folder: folder(of: other))
    }

    /// Removes a file, if it can.
    package static func remove(_ path: String) { _ = unsafe unlink(path) }

    /// Removes a folder and all that is in it. Symbolic links are removed, not followed. Ignores errors.
    package static func removeFolder(_ path: String) {
        for (name, isFolder) in entries(of: path) {
            if isFolder { removeFolder(path + "/" + name) } else { remove(path + "/" + name) }
        }
        _ = unsafe rmdir(path)
    }

    /// Empty if the folder cannot be read.
    package static func entries(of folder: String) -> [(name: String, isFolder: Bool)] {
        var request = unsafe uv_fs_t()
        defer { unsafe uv_fs_req_cleanup(&request) }
        guard unsafe uv_fs_scandir(nil, &request, folder, 0, nil) >= 0 else { return [] }
        var entries: [(name: String, isFolder: Bool)] = []
        var entry = unsafe uv_dirent_t()
        while unsafe uv_fs_scandir_next(&request, &entry) == 0 {
            entries.append(unsafe (String(cString: entry.name), entry.type == UV_DIRENT_DIR))
        }
        return entries
    }

    /// Replaces a file atomically. Readers see the old contents or the new, even after a power cut. Only its owner may
    /// read the new file.
    package static func replace(_ path: String, with bytes: [UInt8]) throws(Failure) {
        let draft = try AtomicFile(of: path)
        try draft.append(bytes.span)
        try draft.commit()
    }

    /// Writes over a part of a file and syncs it. Unlike `replace` this needs no free block, so it works on a full
    /// disk, but a power cut may tear anything longer than a sector.
    package static func overwrite(_ path: String, at offset: Int = 0, with bytes: [UInt8]) throws(Failure) {
        let descriptor = unsafe Glibc.open(path, O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw makeError(path) }
        defer { Glibc.close(descriptor) }
        guard unsafe pwrite(descriptor, bytes, bytes.count, off_t(offset)) == bytes.count, fsync(descriptor) == 0
        else { throw makeError(path) }
    }

    /// Cuts a file to `count` bytes and syncs it.
    package static func truncate(_ path: String, to count: Int) throws(Failure) {
        let descriptor = unsafe Glibc.open(path, O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw makeError(path) }
        defer { Glibc.close(descriptor) }
        guard ftruncate(descriptor, off_t(count)) == 0, fsync(descriptor) == 0 else { throw makeError(path) }
    }

    /// Syncs a folder's entries to disk.
    package static func sync(folder: String) throws(Failure) {
        let descriptor = unsafe Glibc.open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw makeError(folder) }
        defer { Glibc.close(descriptor) }
        guard fsync(descriptor) == 0 else { throw makeError(folder) }
    }
}
