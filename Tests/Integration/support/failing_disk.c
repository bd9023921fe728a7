// Preloaded into a node: SQLite's writes or syncs fail while the folder $DISK_FAULTS has a file "full" or "sync",
// and its syncs hang while there is a file "hang". The files "ring-fail" and "ring-hang" do that to a redo file.
// With "no-direct", a redo file refuses writes that bypass the page cache. With "slow", each sync takes 300 ms.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fails(const char *fault, int code) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", getenv("DISK_FAULTS"), fault);
    if (access(path, F_OK) != 0) return 0;
    errno = code;
    return 1;
}

int fdatasync(int descriptor) {
    while (fails("hang", 0)) usleep(20000);
    if (fails("slow", 0)) usleep(300000);
    return fails("sync", EIO) ? -1 : (int)syscall(SYS_fdatasync, descriptor);
}

ssize_t pwrite64(int descriptor, const void *bytes, size_t count, off64_t offset) {
    return fails("full", ENOSPC) ? -1 : syscall(SYS_pwrite64, descriptor, bytes, count, offset);
}

ssize_t pwrite(int descriptor, const void *bytes, size_t count, off_t offset) {
    if (fcntl(descriptor, F_GETFL) & O_DSYNC) {
        while (fails("ring-hang", 0)) usleep(20000);
        if (fails("slow", 0)) usleep(300000);
        if (fcntl(descriptor, F_GETFL) & O_DIRECT && fails("no-direct", EINVAL)) return -1;
        if (fails("ring-fail", EIO)) return -1;
    }
    return syscall(SYS_pwrite64, descriptor, bytes, count, offset);
}
