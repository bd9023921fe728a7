import CLibuv
import Glibc

/// One standard stream of a child. It is a real pipe: libuv's own are sockets, which `/dev/stderr` cannot open.
@safe
final class ChildPipe {
    /// The end that this process has.
    enum End { case read, write }

    private let loop: EventLoop
    private let handle: UnsafeMutablePointer<uv_pipe_t>
    let childsEnd: Int32
    private(set) var isOpen = true
    private var lines = LineSplitter()
    private var onLine: (String) -> Void = { _ in }
    private var onEnd: () -> Void = {}

    /// Creates all the pipes or none.
    static func make(loop: EventLoop, ends: [End]) throws(UVError) -> [ChildPipe] {
        var pipes: [ChildPipe] = []
        for end in ends {
            var pair: [Int32] = [-1, -1]
            let status = unsafe uv_pipe(&pair, 0, 0)
            for pipe in pipes where status < 0 {
                pipe.closeChildsEnd()
                pipe.close()
            }
            try UV.check(status, "cannot make a pipe")
            if end == .write { pair.reverse() }
            pipes.append(ChildPipe(loop: loop, own: pair[0], childsEnd: pair[1]))
        }
        return pipes
    }

    private init(loop: EventLoop, own: Int32, childsEnd: Int32) {
        self.loop = loop
        self.childsEnd = childsEnd
        unsafe handle = .allocate(capacity: 1)
        UV.must(unsafe uv_pipe_init(loop.uv, handle, 0), "uv_pipe_init")
        UV.must(unsafe uv_pipe_open(handle, own), "uv_pipe_open")
        unsafe handle.pointee.data = unsafe Unmanaged.passRetained(self).toOpaque()
    }

    private var stream: UnsafeMutablePointer<uv_stream_t> { unsafe tribe_stream_of_pipe(handle) }

    /// Call this once, after the child has inherited its copy.
    func closeChildsEnd() { Glibc.close(childsEnd) }

    /// A child that does not read its input does no harm, as long as this process ignores SIGPIPE.
    func writeAndClose(_ bytes: [UInt8]) {
        guard !bytes.isEmpty else { return close() }
        let copy = UnsafeMutableRawPointer.allocate(byteCount: bytes.count, alignment: 1)
        unsafe copy.copyMemory(from: bytes, byteCount: bytes.count)
        let request = UnsafeMutablePointer<uv_write_t>.allocate(capacity: 1)
        unsafe request.pointee.data = copy
        var buffer = unsafe uv_buf_t(base: copy.assumingMemoryBound(to: CChar.self), len: bytes.count)
        let status = unsafe uv_write(request, stream, &buffer, 1) { request, _ in
            unsafe Unmanaged<ChildPipe>.fromOpaque(request!.pointee.handle.pointee.data).takeUnretainedValue().close()
            unsafe request!.pointee.data.deallocate()
            unsafe request!.deallocate()
        }
        UV.must(status, "uv_write")
    }

    /// Reads until every process has closed the other end.
    func read(onLine: @escaping (String) -> Void, onEnd: @escaping () -> Void) {
        self.onLine = onLine
        self.onEnd = onEnd
        let status = unsafe uv_read_start(
            stream,
            { handle, _, buffer in
                let loop = unsafe EventLoop.of(handle!.pointee.loop)
                unsafe buffer!.pointee.base = loop.readBuffer.baseAddress
                unsafe buffer!.pointee.len = EventLoop.readBufferSize
            },
            { stream, count, buffer in
                let pipe = unsafe Unmanaged<ChildPipe>.fromOpaque(stream!.pointee.data).takeUnretainedValue()
                pipe.didRead(count)
            })
        UV.must(status, "uv_read_start")
    }

    private func didRead(_ count: Int) {
        guard count >= 0 else {
            flush()
            close()
            return onEnd()
        }
        let bytes = unsafe UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer(loop.readBuffer)[..<count])
        let copy = unsafe [UInt8](bytes)
        for line in lines.splitLines(copy.span) { onLine(line) }
    }

    /// Delivers any unterminated last line.
    func flush() { if let line = lines.end() { onLine(line) } }

    func close() {
        guard isOpen else { return }
        isOpen = false
        onLine = { _ in }
        unsafe uv_close(tribe_handle_of_pipe(handle)) { handle in
            let pipe = unsafe UnsafeMutableRawPointer(handle!).assumingMemoryBound(to: uv_pipe_t.self)
            unsafe Unmanaged<ChildPipe>.fromOpaque(pipe.pointee.data).release()
            unsafe pipe.deallocate()
        }
    }
}
