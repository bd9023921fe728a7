// Preloaded into a node: its wall clock is an hour ahead.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int status = (int)syscall(SYS_clock_gettime, clock, time);
    if (status == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) time->tv_sec += 3600;
    return status;
}

int gettimeofday(struct timeval *time, void *zone) {
    int status = (int)syscall(SYS_gettimeofday, time, zone);
    if (status == 0) time->tv_sec += 3600;
    return status;
}
