#ifndef TRIBE_CCURL_SHIM_H
#define TRIBE_CCURL_SHIM_H

#include <curl/curl.h>

// Functions with variable arguments, which Swift does not import: one for each type of argument.
static inline CURLcode tribe_curl_set_long(CURL *handle, CURLoption option, long value) {
    return curl_easy_setopt(handle, option, value);
}

static inline CURLcode tribe_curl_set_text(CURL *handle, CURLoption option, const char *value) {
    return curl_easy_setopt(handle, option, value);
}

static inline CURLcode tribe_curl_set_list(CURL *handle, CURLoption option, struct curl_slist *value) {
    return curl_easy_setopt(handle, option, value);
}

// The body is copied.
static inline CURLcode tribe_curl_set_body(CURL *handle, const void *bytes, curl_off_t count) {
    CURLcode code = curl_easy_setopt(handle, CURLOPT_POSTFIELDSIZE_LARGE, count);
    return code != CURLE_OK ? code : curl_easy_setopt(handle, CURLOPT_COPYPOSTFIELDS, bytes);
}

typedef size_t (*tribe_curl_sink)(char *bytes, size_t size, size_t count, void *context);

static inline CURLcode tribe_curl_set_sink(
    CURL *handle, CURLoption function, CURLoption data, tribe_curl_sink sink, void *context) {
    CURLcode code = curl_easy_setopt(handle, function, sink);
    return code != CURLE_OK ? code : curl_easy_setopt(handle, data, context);
}

typedef curl_socket_t (*tribe_curl_opener)(void *context, curlsocktype purpose, struct curl_sockaddr *address);

static inline void tribe_curl_set_opener(CURL *handle, tribe_curl_opener opener, void *context) {
    curl_easy_setopt(handle, CURLOPT_OPENSOCKETFUNCTION, opener);
    curl_easy_setopt(handle, CURLOPT_OPENSOCKETDATA, context);
}

typedef int (*tribe_curl_gate)(void *context, char *peer, char *own, int peer_port, int own_port);

// The gate is asked each time that the request is about to be sent.
static inline void tribe_curl_set_gate(CURL *handle, tribe_curl_gate gate, void *context) {
    curl_easy_setopt(handle, CURLOPT_PREREQFUNCTION, gate);
    curl_easy_setopt(handle, CURLOPT_PREREQDATA, context);
}

// The address runs on behind the end of its struct.
static inline const void *tribe_curl_address(const struct curl_sockaddr *address) {
    return &address->addr;
}

static inline void tribe_curl_keep_connections(CURLM *multi, long count) {
    curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, count);
}

// Sets CURLMOPT_QUICK_EXIT, so that cleanup does not wait for a name lookup. It goes by number, because a package may
// run with curl 8.20 or later though it was built with older headers. An older library ignores the unknown option.
static inline void tribe_curl_exit_quickly(CURLM *multi) {
    curl_multi_setopt(multi, (CURLMoption)(CURLOPTTYPE_LONG + 21), 1L);
}

typedef int (*tribe_curl_socket)(CURL *handle, curl_socket_t socket, int interest, void *context, void *state);
typedef int (*tribe_curl_timer)(CURLM *multi, long delay, void *context);

// Has libcurl say which sockets it waits for, and when it wants to be called.
static inline void tribe_curl_multi_watch(
    CURLM *multi, tribe_curl_socket socket, tribe_curl_timer timer, void *context) {
    curl_multi_setopt(multi, CURLMOPT_SOCKETFUNCTION, socket);
    curl_multi_setopt(multi, CURLMOPT_SOCKETDATA, context);
    curl_multi_setopt(multi, CURLMOPT_TIMERFUNCTION, timer);
    curl_multi_setopt(multi, CURLMOPT_TIMERDATA, context);
}

static inline CURLcode tribe_curl_get_long(CURL *handle, CURLINFO info, long *value) {
    return curl_easy_getinfo(handle, info, value);
}

#endif
