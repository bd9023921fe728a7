// The report of a crash: signal, version and stack.
//
// The handler may interrupt malloc, stdio or the Swift runtime, so it is C, allocates nothing and takes no lock. The
// libraries are listed at the start, because dladdr takes the loader's lock. libgcc's unwinder needs none since glibc
// 2.35. Frames are offsets into files, which stay the same from run to run; addr2line turns them into names.
#define _GNU_SOURCE
#include "CCrash.h"

#include <link.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <unwind.h>

enum {
    FILES_MAX = 128,
    FRAMES_MAX = 64,
    CRASH_STACK_BYTES = 64 << 10,
    // A log reader that has stopped must not keep a crashed node alive.
    WRITE_MILLISECONDS_MAX = 1000,
    REPORT_SECONDS_MAX = 5,
};

static const struct {
    int number;
    const char *name;
} fatal_signals[] = {
    {SIGILL, "SIGILL"}, {SIGTRAP, "SIGTRAP"}, {SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"}, {SIGABRT, "SIGABRT"},
};
#define SIGNAL_COUNT (sizeof fatal_signals / sizeof *fatal_signals)

// The code of the program and of each library. An address minus `base` is the one that the file's symbols have.
static struct {
    uintptr_t start, end, base;
    char name[64];
} files[FILES_MAX];
static size_t file_count;

static char program_version[32];
static pthread_key_t crash_stack_key;
static int is_installed;
static atomic_flag is_reporting = ATOMIC_FLAG_INIT;
static volatile sig_atomic_t crash_signal;

// Every sanitizer's runtime has it.
extern void __sanitizer_print_stack_trace(void) __attribute__((weak));

// MARK: In the handler

typedef struct {
    char bytes[256];
    size_t count;
} line;

static void add_text(line *to, const char *text) {
    while (*text && to->count < sizeof to->bytes) to->bytes[to->count++] = *text++;
}

static void add_address(line *to, uintptr_t address) {
    char digits[2 * sizeof address + 1] = {0};
    char *first = digits + sizeof digits - 1;
    do *--first = "0123456789abcdef"[address % 16];
    while (address /= 16);
    add_text(to, "0x");
    add_text(to, first);
}

// One write for a line, so that other threads' log lines cannot split it. Zero if nobody reads.
static int write_line(const line *text) {
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    return poll(&output, 1, WRITE_MILLISECONDS_MAX) == 1 && write(STDERR_FILENO, text->bytes, text->count) > 0;
}

static int write_frame(uintptr_t address) {
    size_t file = 0;
    while (file < file_count && (address < files[file].start || address >= files[file].end)) file++;
    line text = {0};
    add_text(&text, "    at ");
    add_text(&text, file < file_count ? files[file].name : "?");
    add_text(&text, " ");
    add_address(&text, file < file_count ? address - files[file].base : address);
    add_text(&text, "\n");
    return write_line(&text);
}

// Each frame is written at once, because the unwinder may itself crash on a damaged stack.
static _Unwind_Reason_Code visit_frame(struct _Unwind_Context *frame, void *argument) {
    int *written = argument;
    int is_interrupted = 0;
    uintptr_t address = _Unwind_GetIPInfo(frame, &is_interrupted);
    // The handler's own frames come before the interrupted one.
    if (*written == 0 && !is_interrupted) return _URC_NO_REASON;
    if (address == 0 && !is_interrupted) return _URC_END_OF_STACK;
    // A return address may already belong to the next function.
    if (!write_frame(is_interrupted ? address : address - 1)) return _URC_END_OF_STACK;
    return ++*written < FRAMES_MAX ? _URC_NO_REASON : _URC_END_OF_STACK;
}

// Linux drops signals without a handler for process 1 of a container, so that process has to exit by itself.
static void exit_as_crashed(int unused) { _exit(128 + crash_signal); }

static void report(int number) {
    // The first thread to crash ends the process.
    if (atomic_flag_test_and_set(&is_reporting)) for (;;) pause();
    crash_signal = number;
    if (getpid() == 1) signal(SIGALRM, exit_as_crashed);
    alarm(REPORT_SECONDS_MAX);
    line text = {0};
    add_text(&text, "tribe ");
    add_text(&text, program_version);
    add_text(&text, " crashed with ");
    for (size_t index = 0; index < SIGNAL_COUNT; index++) {
        if (fatal_signals[index].number == number) add_text(&text, fatal_signals[index].name);
    }
    add_text(&text, ": please report this, with the stack below\n");
    int written = 0;
    if (write_line(&text)) _Unwind_Backtrace(visit_frame, &written);
    if (getpid() == 1) exit_as_crashed(number);
    // The signal is blocked until the handler returns, so a core dump shows the crash and not the handler.
    signal(number, SIG_DFL);
    raise(number);
}

// MARK: At the start

static int note_file(struct dl_phdr_info *info, size_t size, void *unused) {
    for (size_t index = 0; index < info->dlpi_phnum && file_count < FILES_MAX; index++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[index];
        if (segment->p_type != PT_LOAD || !(segment->p_flags & PF_X)) continue;
        const char *name = *info->dlpi_name ? basename(info->dlpi_name) : "tribe";
        files[file_count].base = info->dlpi_addr;
        files[file_count].start = info->dlpi_addr + segment->p_vaddr;
        files[file_count].end = files[file_count].start + segment->p_memsz;
        snprintf(files[file_count].name, sizeof files[file_count].name, "%s", name);
        file_count++;
    }
    return 0;
}

static _Unwind_Reason_Code skip_frame(struct _Unwind_Context *frame, void *unused) {
    int is_interrupted;
    _Unwind_GetIPInfo(frame, &is_interrupted);
    return _URC_NO_REASON;
}

static void release_crash_stack(void *stack) {
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL);
    free(stack);
}

void tribe_reserve_crash_stack(void) {
    void *stack = is_installed ? malloc(CRASH_STACK_BYTES) : NULL;
    if (!stack) return;
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = CRASH_STACK_BYTES}, NULL);
    pthread_setspecific(crash_stack_key, stack);
}

void tribe_report_crashes(const char *version) {
    if (__sanitizer_print_stack_trace || pthread_key_create(&crash_stack_key, release_crash_stack) != 0) return;
    is_installed = 1;
    snprintf(program_version, sizeof program_version, "%s", version);
    dl_iterate_phdr(note_file, NULL);
    // The unwinder's first call binds symbols and sets up its tables, which is not safe in a handler.
    _Unwind_Backtrace(skip_frame, NULL);
    tribe_reserve_crash_stack();
    struct sigaction action = {.sa_handler = report, .sa_flags = SA_ONSTACK};
    // A second fault in the handler then ends the process at once.
    sigfillset(&action.sa_mask);
    sigdelset(&action.sa_mask, SIGALRM);
    for (size_t index = 0; index < SIGNAL_COUNT; index++) sigaction(fatal_signals[index].number, &action, NULL);
}
