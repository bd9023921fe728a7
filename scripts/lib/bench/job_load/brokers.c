#define _GNU_SOURCE
#include "brokers.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

// A literal and its length, for those with zeros inside.
#define BYTES(literal) literal, (int)sizeof literal - 1

enum { HANDSHAKE_MAX = 4096 };

static bool send_all(int fd, const char *data, int length) { return write(fd, data, (size_t)length) == length; }

// During a handshake: byte by byte, so that nothing of the next frame is taken.
static bool read_frame(const Broker *broker, int fd, char frame[HANDSHAKE_MAX]) {
    for (int length = 1; length < HANDSHAKE_MAX; length++) {
        if (read(fd, frame + length - 1, 1) != 1) return false;
        frame[length] = 0;
        if (broker->frame_length(frame, length) > 0) return true;
    }
    return false;
}

// ---- AMQP: a frame is its type (1 byte), channel (2), size (4), content, and an end mark ----

enum { METHOD = 1, HEADER = 2, BODY = 3, HEARTBEAT = 8 };
enum { FRAME_HEAD = 7, FRAME_END = 0xCE, CHANNEL = 1, BASIC = 60, HAS_DELIVERY_MODE = 0x1000, PERSISTENT = 2 };

// The class in the upper half, the method in the lower one.
typedef enum {
    START = 10 << 16 | 10, START_OK,
    TUNE = 10 << 16 | 30, TUNE_OK,
    OPEN = 10 << 16 | 40, OPEN_OK,
    CHANNEL_OPEN = 20 << 16 | 10, CHANNEL_OPEN_OK,
    PUBLISH = BASIC << 16 | 40,
    ACK = BASIC << 16 | 80,
    CONFIRM_SELECT = 85 << 16 | 10, CONFIRM_SELECT_OK,
} Method;

// Like the other put_ functions, it returns where the next byte goes.
static char *put_number(char *to, int value, int bytes) {
    while (bytes-- > 0) *to++ = (char)((uint64_t)value >> 8 * bytes);
    return to;
}

static uint32_t word_at(const char *data) {
    uint32_t value = 0;
    for (int i = 0; i < 4; i++) value = value << 8 | (uint8_t)data[i];
    return value;
}

static char *put_head(char *to, int type, int channel, int size) {
    to = put_number(to, type, 1);
    to = put_number(to, channel, 2);
    return put_number(to, size, 4);
}

static char *put_rest(char *to, const char *content, int length) {
    return put_number(mempcpy(to, content, (size_t)length), FRAME_END, 1);
}

static char *put_method(char *to, int channel, Method method, const char *arguments, int length) {
    to = put_head(to, METHOD, channel, 4 + length);
    return put_rest(put_number(to, method, 4), arguments, length);
}

static bool is_method(const char *frame, Method method) {
    return frame[0] == METHOD && word_at(frame + FRAME_HEAD) == method;
}

static bool call(int fd, int channel, Method method, const char *arguments, int length) {
    char frame[HANDSHAKE_MAX];
    return send_all(fd, frame, (int)(put_method(frame, channel, method, arguments, length) - frame));
}

static bool expect(int fd, Method method) {
    char frame[HANDSHAKE_MAX];
    return read_frame(&rabbitmq, fd, frame) && is_method(frame, method);
}

static bool amqp_open(int fd) {
    return send_all(fd, BYTES("AMQP\0\0\x09\1")) && expect(fd, START)
        // No properties, the mechanism, the account that a new broker has, the locale.
        && call(fd, 0, START_OK, BYTES("\0\0\0\0" "\5PLAIN" "\0\0\0\x0c\0guest\0guest" "\5en_US")) && expect(fd, TUNE)
        // One channel, frames of 128 KiB, no heartbeats.
        && call(fd, 0, TUNE_OK, BYTES("\0\1" "\0\2\0\0" "\0\0"))
        && call(fd, 0, OPEN, BYTES("\1/" "\0\0")) && expect(fd, OPEN_OK)
        && call(fd, CHANNEL, CHANNEL_OPEN, BYTES("\0")) && expect(fd, CHANNEL_OPEN_OK)
        && call(fd, CHANNEL, CONFIRM_SELECT, BYTES("\0")) && expect(fd, CONFIRM_SELECT_OK);
}

static int amqp_publish(int fd, char *to, const char *payload, int length) {
    (void)fd;
    // A reserved field, the default exchange, the queue, no flags.
    char *at = put_method(to, CHANNEL, PUBLISH, BYTES("\0\0" "\0" "\4jobs" "\0"));
    char header[15], *field = put_number(header, BASIC << 16, 4);
    field = put_number(field, length, 8);
    field = put_number(field, HAS_DELIVERY_MODE, 2);
    put_number(field, PERSISTENT, 1);
    at = put_rest(put_head(at, HEADER, CHANNEL, sizeof header), header, sizeof header);
    at = put_rest(put_head(at, BODY, CHANNEL, length), payload, length);
    return (int)(at - to);
}

static int amqp_frame_length(const char *data, int length) {
    if (length < FRAME_HEAD) return 0;
    int64_t whole = FRAME_HEAD + (int64_t)word_at(data + 3) + 1;
    return whole <= length ? (int)whole : 0;
}

static bool amqp_take_notice(int fd, const char *frame) {
    (void)fd;
    return frame[0] == HEARTBEAT;
}

static bool amqp_is_confirmation(const char *frame, int length) {
    return length > FRAME_HEAD + 4 && is_method(frame, ACK);
}

const Broker rabbitmq = {amqp_open, amqp_publish, amqp_frame_length, amqp_take_notice, amqp_is_confirmation};

// ---- NATS: lines of text. JetStream confirms to a subject that is named after the connection's descriptor ----

static bool starts_with(const char *text, const char *start) { return strncmp(text, start, strlen(start)) == 0; }

static bool nats_take_notice(int fd, const char *frame) {
    return starts_with(frame, "PING") ? send_all(fd, BYTES("PONG\r\n")) : starts_with(frame, "INFO");
}

static bool nats_open(int fd) {
    char frame[HANDSHAKE_MAX];
    if (dprintf(fd, "CONNECT {\"verbose\":false,\"pedantic\":false}\r\nSUB inbox.%d 1\r\nPING\r\n", fd) < 0)
        return false;
    while (read_frame(&nats, fd, frame))
        if (!nats_take_notice(fd, frame)) return starts_with(frame, "PONG");
    return false;
}

static int nats_publish(int fd, char *to, const char *payload, int length) {
    return sprintf(to, "PUB jobs inbox.%d %d\r\n%.*s\r\n", fd, length, length, payload);
}

static int nats_frame_length(const char *data, int length) {
    const char *end = memchr(data, '\n', (size_t)length);
    if (end == NULL) return 0;
    int whole = (int)(end - data) + 1;
    // The last word of the line is the size of the message that follows.
    if (starts_with(data, "MSG ")) whole += atoi(memrchr(data, ' ', (size_t)whole)) + 2;
    return whole <= length ? whole : 0;
}

static bool nats_is_confirmation(const char *frame, int length) {
    return memmem(frame, (size_t)length, BYTES("\"seq\"")) && !memmem(frame, (size_t)length, BYTES("\"error\""));
}

const Broker nats = {nats_open, nats_publish, nats_frame_length, nats_take_notice, nats_is_confirmation};
