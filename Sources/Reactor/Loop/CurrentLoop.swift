import Glibc

extension EventLoop {
    /// The current thread's loop, or nil if the thread has none.
    package static var current: EventLoop? { CurrentLoop.get() }
}

/// A thread-local reference to the loop, for the few functions that are not passed one.
enum CurrentLoop {
    private static let key: pthread_key_t = {
        var key = pthread_key_t()
        precondition(unsafe pthread_key_create(&key, nil) == 0, "the process has no room for a value of each thread")
        return key
    }()

    /// The loop outlives its thread.
    static func set(_ loop: EventLoop) {
        let status = unsafe pthread_setspecific(key, Unmanaged.passUnretained(loop).toOpaque())
        precondition(status == 0, "no memory for a value of this thread")
    }

    static func get() -> EventLoop? {
        guard let pointer = unsafe pthread_getspecific(key) else { return nil }
        return unsafe Unmanaged<EventLoop>.fromOpaque(pointer).takeUnretainedValue()
    }
}
