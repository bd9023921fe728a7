// Preloaded into the servers of `scripts/bench rented`, to give them a rented server's disk and network.
//
//   RENTED_SYNC_MICROSECONDS   A sync takes at least this long. So does a pwrite to a file that has O_DSYNC.
//   RENTED_DETOURS             Pairs such as "7001:9001 7002:9002". A connection to the first port of a pair goes to
//                              the second, where relay.c listens. So the servers' settings keep their real ports.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "clock.h"

enum { DETOURS_MAX = 16 };

static int64_t sync_nanoseconds;
static struct { unsigned short port, relay_port; } detours[DETOURS_MAX];
static int detour_count;

// Reads the variables once, because Redis overwrites its environment with the title of its process.
__attribute__((constructor)) static void read_settings(void) {
    const char *microseconds = getenv("RENTED_SYNC_MICROSECONDS");
    sync_nanoseconds = microseconds ? atoll(microseconds) * 1000 : 0;

    const char *pairs = getenv("RENTED_DETOURS");
    for (int length; pairs && detour_count < DETOURS_MAX; pairs += length, detour_count++) {
        if (sscanf(pairs, "%hu:%hu%n", &detours[detour_count].port, &detours[detour_count].relay_port, &length) != 2)
            break;
    }
}

// Sleeps for the rest of a sync's time, so that the real disk's time counts towards it.
static void finish_sync(int64_t began) {
    int error = errno;
    struct timespec end = timespec_of(began + sync_nanoseconds);
    // By default Linux may wake a thread 50 µs late.
    int slack = prctl(PR_GET_TIMERSLACK);
    prctl(PR_SET_TIMERSLACK, 1);
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL) == EINTR) {}
    prctl(PR_SET_TIMERSLACK, slack);
    errno = error;
}

static int sync_slowly(long call, int file) {
    int64_t began = now_nanoseconds();
    int result = (int)syscall(call, file);
    finish_sync(began);
    return result;
}

int fsync(int file) { return sync_slowly(SYS_fsync, file); }

int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }

ssize_t pwrite(int file, const void *bytes, size_t count, off_t offset) {
    int64_t began = now_nanoseconds();
    ssize_t written = syscall(SYS_pwrite64, file, bytes, count, offset);
    if (written > 0 && (fcntl(file, F_GETFL) & O_DSYNC)) finish_sync(began);
    return written;
}

ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t offset) {
    return pwrite(file, bytes, count, offset);
}

// With _GNU_SOURCE, glibc declares the address as a union of pointers.
int connect(int socket, __CONST_SOCKADDR_ARG address, socklen_t length) {
    const struct sockaddr *target = address.__sockaddr__;
    struct sockaddr_in relay;
    for (int index = 0; index < detour_count && address.__sockaddr__->sa_family == AF_INET; index++) {
        if (ntohs(address.__sockaddr_in__->sin_port) != detours[index].port) continue;
        relay = *address.__sockaddr_in__;
        relay.sin_port = htons(detours[index].relay_port);
        target = (const struct sockaddr *)&relay;
    }
    return (int)syscall(SYS_connect, socket, target, length);
}
