// Preloaded into a node by counting.py. It counts allocations, and can all but stop the node's clocks, so that timers
// add nothing to the cost of requests. Both go through the file that PROBE_FILE names.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>

enum { SLOWDOWN = 1000, NANOSECONDS = 1000000000, WAIT_MAX = 1000000 };

typedef struct {
    // Monotonic nanoseconds from which the clocks run slowly; 0 until then.
    _Atomic int64_t slow_from;
    _Atomic int64_t allocations;
} Shared;

static Shared before_start;
static Shared *shared = &before_start;
static int (*real_clock)(clockid_t, struct timespec *);

__attribute__((constructor)) static void map_file(void) {
    real_clock = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    const char *path = getenv("PROBE_FILE");
    int file = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    void *memory = mmap(NULL, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (memory == MAP_FAILED) abort();
    shared = memory;
}

// ---- Allocations ----

void *__libc_malloc(size_t);
void *__libc_calloc(size_t, size_t);
void *__libc_realloc(void *, size_t);

static void count(void) { atomic_fetch_add_explicit(&shared->allocations, 1, memory_order_relaxed); }

void *malloc(size_t size) { return count(), __libc_malloc(size); }
void *calloc(size_t items, size_t size) { return count(), __libc_calloc(items, size); }
void *realloc(void *block, size_t size) { return count(), __libc_realloc(block, size); }

// ---- Time ----

static int64_t read_clock(clockid_t clock) {
    struct timespec time;
    real_clock(clock, &time);
    return (int64_t)time.tv_sec * NANOSECONDS + time.tv_nsec;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (!real_clock) map_file();
    int64_t from = shared->slow_from;
    int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
    int is_monotonic = clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE;
    if (from == 0 || !(is_wall || is_monotonic)) return real_clock(clock, time);
    static _Atomic int64_t wall_offset;
    int64_t now = read_clock(CLOCK_MONOTONIC);
    if (wall_offset == 0) wall_offset = read_clock(CLOCK_REALTIME) - now;
    if (now > from) now = from + (now - from) / SLOWDOWN;
    if (is_wall) now += wall_offset;
    *time = (struct timespec){now / NANOSECONDS, now % NANOSECONDS};
    return 0;
}

// A loop that waits for a timer has to wait that much longer.
int epoll_wait(int poll, struct epoll_event *events, int count, int milliseconds) {
    if (shared->slow_from != 0 && milliseconds > 0 && milliseconds < WAIT_MAX) milliseconds *= SLOWDOWN;
    return epoll_pwait(poll, events, count, milliseconds, NULL);
}
