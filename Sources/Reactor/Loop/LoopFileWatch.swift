import CLibuv

/// Reports when a file is modified, replaced by a rename, deleted or recreated. Used only on its loop.
///
/// It polls the file's status (libuv's fs_poll). inotify watches an inode, so it loses a file that an editor replaces
/// by renaming. It also misses changes on network file systems, and swaps of a symbolic link in the path.
@safe
package final class LoopFileWatch {
    private let handle: UnsafeMutablePointer<uv_fs_poll_t>
    private let action: () -> Void
    private var isClosed = false

    /// Checks `path` every `interval` milliseconds in libuv's thread pool, and calls `action` on each change. The watch
    /// lives until `close`.
    package init(loop: EventLoop, path: String, interval: UInt32, action: @escaping () -> Void) {
        loop.assertInLoop()
        self.action = action
        unsafe handle = .allocate(capacity: 1)
        UV.must(unsafe uv_fs_poll_init(loop.uv, handle), "uv_fs_poll_init")
        unsafe handle.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
        let status = unsafe uv_fs_poll_start(
            handle,
            { handle, _, _, _ in
                unsafe Unmanaged<LoopFileWatch>.fromOpaque(handle!.pointee.data).takeUnretainedValue().action()
            }, path, interval)
        UV.must(status, "uv_fs_poll_start")
    }

    package func close() {
        guard !isClosed else { return }
        isClosed = true
        unsafe uv_close(tribe_handle_of_fs_poll(handle)) { handle in
            let watch = unsafe UnsafeMutableRawPointer(handle!).assumingMemoryBound(to: uv_fs_poll_t.self)
            unsafe Unmanaged<LoopFileWatch>.fromOpaque(watch.pointee.data).release()
            unsafe watch.deallocate()
        }
    }
}
