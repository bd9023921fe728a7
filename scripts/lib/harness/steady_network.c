// Preloaded into Chromium, to hide changes of the machine's network interfaces from it.
//
// When an address or a link comes or goes, Chromium aborts pending requests with ERR_NETWORK_CHANGED, even on loopback.
// A page that loses a module this way stays blank. Other tests add and remove bridges at any time (network.py).
// Without a routing socket, Chromium assumes that it is online and that nothing changes.
#include <errno.h>
#include <linux/netlink.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int socket(int domain, int type, int protocol) {
    if (domain == AF_NETLINK && protocol == NETLINK_ROUTE) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return (int)syscall(SYS_socket, domain, type, protocol);
}
