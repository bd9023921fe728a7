// Preloaded into a node: its wall clock is an hour ahead. With WRONG_WHILE, only while the file of that name exists.
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static int lead(void) {
    const char *file = getenv("WRONG_WHILE");
    int saved = errno;
    int seconds = !file || access(file, F_OK) == 0 ? 3600 : 0;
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
