// As much of AMQP 0-9-1 and of the NATS protocol as it takes to publish a message to "jobs" and have it confirmed.
#pragma once
#include <stdbool.h>

typedef struct {
    // The handshake on a new, blocking connection. False: it has failed.
    bool (*open)(int fd);
    // Writes the request for one message into `to`, and returns its length.
    int (*publish)(int fd, char *to, const char *payload, int length);
    // The length of the first frame of `data`, which a zero follows; 0 while it is not all there.
    int (*frame_length)(const char *data, int length);
    // Deals with a frame that is no answer, such as a ping. False: it is an answer.
    bool (*take_notice)(int fd, const char *frame);
    bool (*is_confirmation)(const char *frame, int length);
} Broker;

extern const Broker rabbitmq, nats;
