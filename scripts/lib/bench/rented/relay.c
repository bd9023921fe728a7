// relay MICROSECONDS PORT:RELAY_PORT...
//
// Listens on each RELAY_PORT of the loopback address, and passes its connections on to PORT. All bytes arrive so many
// microseconds late, in both directions. Prints "ready" once it listens.
//
// harness/relay.py cannot do this, because asyncio's timers count whole milliseconds. Each direction has a thread, so a
// slow reader holds up only its own bytes. The thread goes on reading while earlier bytes wait, as a wire does.
#define _GNU_SOURCE
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "clock.h"

enum { PACKET_BYTES = 65536, PACKETS_MAX = 64 };

typedef struct {
    int64_t due;
    ssize_t count;
    char bytes[PACKET_BYTES];
} Packet;

// One direction of a connection.
typedef struct {
    int from, to;
    // A ring: sent <= received <= sent + PACKETS_MAX.
    size_t sent, received;
    Packet packets[PACKETS_MAX];
} Wire;

typedef struct {
    int listener;
    unsigned short port;
} Route;

static int64_t delay_nanoseconds;

static void require(bool holds, const char *what) {
    if (holds) return;
    perror(what);
    exit(1);
}

static struct sockaddr_in loopback(unsigned short port) {
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static pthread_t start_thread(void *(*work)(void *), void *argument) {
    pthread_t thread;
    require(pthread_create(&thread, NULL, work, argument) == 0, "pthread_create");
    return thread;
}

// Waits until bytes arrive or the oldest packet is due. Returns false once the sender has closed.
static bool receive(Wire *wire, bool is_open) {
    size_t waiting = wire->received - wire->sent;
    int64_t left = waiting ? wire->packets[wire->sent % PACKETS_MAX].due - now_nanoseconds() : 0;
    struct timespec timeout = timespec_of(left > 0 ? left : 0);
    struct pollfd source = {.fd = is_open && waiting < PACKETS_MAX ? wire->from : -1, .events = POLLIN};
    if (ppoll(&source, 1, waiting ? &timeout : NULL, NULL) <= 0) return is_open;

    Packet *packet = &wire->packets[wire->received % PACKETS_MAX];
    packet->due = now_nanoseconds() + delay_nanoseconds;
    packet->count = recv(wire->from, packet->bytes, PACKET_BYTES, 0);
    if (packet->count <= 0) return false;
    wire->received++;
    return true;
}

// Returns false if the receiver has gone.
static bool send_due_packets(Wire *wire) {
    for (; wire->sent < wire->received; wire->sent++) {
        Packet *packet = &wire->packets[wire->sent % PACKETS_MAX];
        if (packet->due > now_nanoseconds()) break;
        if (send(wire->to, packet->bytes, packet->count, MSG_NOSIGNAL) != packet->count) return false;
    }
    return true;
}

static void *carry(void *argument) {
    Wire *wire = argument;
    bool is_open = true;
    do {
        is_open = receive(wire, is_open);
    } while (send_due_packets(wire) && (is_open || wire->sent < wire->received));
    shutdown(wire->to, SHUT_WR);
    return NULL;
}

// Takes the two wires of a connection, and frees them at its end.
static void *carry_both_ways(void *argument) {
    Wire *wires = argument;
    pthread_t back = start_thread(carry, &wires[1]);
    carry(&wires[0]);
    pthread_join(back, NULL);
    close(wires[0].from);
    close(wires[0].to);
    free(wires);
    return NULL;
}

static void *serve(void *argument) {
    const Route *route = argument;
    struct sockaddr_in address = loopback(route->port);
    for (;;) {
        int client = accept(route->listener, NULL, NULL);
        int server = socket(AF_INET, SOCK_STREAM, 0);
        require(client >= 0 && server >= 0, "accept");
        if (connect(server, (struct sockaddr *)&address, sizeof address) != 0) {
            // That server has not started yet, and its peer will try again.
            close(client);
            close(server);
            continue;
        }

        Wire *wires = calloc(2, sizeof(Wire));
        require(wires != NULL, "calloc");
        wires[0].from = wires[1].to = client;
        wires[0].to = wires[1].from = server;
        for (int index = 0; index < 2; index++)
            setsockopt(wires[index].to, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        pthread_detach(start_thread(carry_both_ways, wires));
    }
}

int main(int count, char **words) {
    if (count < 2) {
        fputs("usage: relay MICROSECONDS PORT:RELAY_PORT...\n", stderr);
        return 2;
    }
    delay_nanoseconds = atoll(words[1]) * 1000;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    // By default Linux may wake a thread 50 µs late. New threads inherit this.
    prctl(PR_SET_TIMERSLACK, 1);

    for (int index = 2; index < count; index++) {
        Route *route = malloc(sizeof(Route));
        unsigned short relay_port = 0;
        require(route && sscanf(words[index], "%hu:%hu", &route->port, &relay_port) == 2, words[index]);
        struct sockaddr_in address = loopback(relay_port);
        route->listener = socket(AF_INET, SOCK_STREAM, 0);
        require(bind(route->listener, (struct sockaddr *)&address, sizeof address) == 0, "bind");
        require(listen(route->listener, SOMAXCONN) == 0, "listen");
        start_thread(serve, route);
    }
    puts("ready");
    fflush(stdout);
    pause();
}
