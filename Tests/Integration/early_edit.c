// Preloaded into a node: renames $EDIT_DRAFT to $EDIT_FILE once the node has read its files and begins to listen.
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int listen(int descriptor, int backlog) {
    rename(getenv("EDIT_DRAFT"), getenv("EDIT_FILE"));
    return (int)syscall(SYS_listen, descriptor, backlog);
}
