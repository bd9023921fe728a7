import CLibuv

/// A value that several threads share. Use it in place of Swift's `Mutex`, which ThreadSanitizer on Linux does not see.
@safe
package final class Locked<Value: Sendable>: @unchecked Sendable {
    // `value` is touched under the mutex only.

    private let mutex: UnsafeMutablePointer<uv_mutex_t>
    private var value: Value

    package init(_ value: Value) {
        self.value = value
        unsafe mutex = .allocate(capacity: 1)
        UV.must(unsafe uv_mutex_init(mutex), "uv_mutex_init")
    }

    deinit {
        unsafe uv_mutex_destroy(mutex)
        unsafe mutex.deallocate()
    }

    package func withLock<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
        unsafe uv_mutex_lock(mutex)
        defer { unsafe uv_mutex_unlock(mutex) }
        return body(&value)
    }
}
