// Preloaded into a node: its wall clock is an hour ahead, or WRONG_BY seconds, which may be negative. With WRONG_WHILE,
// only while the file of that name exists.
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static time_t lead(void) {
    const char *file = getenv("WRONG_WHILE");
    const char *offset = getenv("WRONG_BY");
    int saved = errno;
    time_t seconds = offset ? atoll(offset) : 3600;
    if (file && access(file, F_OK) != 0) seconds = 0;
    errno = saved;
    return seconds;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int status = (int)syscall(SYS_clock_gettime, clock, time);
    if (status == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) time->tv_sec += lead();
    return status;
}

int gettimeofday(struct timeval *time, void *zone) {
    int status = (int)syscall(SYS_gettimeofday, time, zone);
    if (status == 0) time->tv_sec += lead();
    return status;
}
