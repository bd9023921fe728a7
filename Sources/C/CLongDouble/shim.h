// C's `long double`, for which Swift has a type only on x86. Swift holds its bytes, and C does the arithmetic.
#ifndef TRIBE_CLONGDOUBLE_SHIM_H
#define TRIBE_CLONGDOUBLE_SHIM_H

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct {
    uint64_t words[2];
} tribe_long;

_Static_assert(sizeof(long double) <= sizeof(tribe_long), "a long double must fit in a tribe_long");

static inline tribe_long tribe_long_pack(long double value) {
    tribe_long number = {{0, 0}};
    memcpy(&number, &value, sizeof value);
    return number;
}

static inline long double tribe_long_unpack(tribe_long number) {
    long double value;
    memcpy(&value, &number, sizeof value);
    return value;
}

static inline tribe_long tribe_long_of(double value) { return tribe_long_pack(value); }

static inline bool tribe_long_is_finite(tribe_long number) { return isfinite(tribe_long_unpack(number)); }

static inline bool tribe_long_equals(tribe_long left, tribe_long right) {
    return tribe_long_unpack(left) == tribe_long_unpack(right);
}

static inline tribe_long tribe_long_sum(tribe_long left, tribe_long right) {
    return tribe_long_pack(tribe_long_unpack(left) + tribe_long_unpack(right));
}

// Rounds the product up. Returns false if it does not fit in 64 bits.
static inline bool tribe_long_scale(tribe_long number, double factor, int64_t *result) {
    long double product = ceill(tribe_long_unpack(number) * factor);
    if (!(product >= -0x1p63L && product < 0x1p63L)) return false;
    *result = (int64_t)product;
    return true;
}

// Reads all `count` bytes of `text`, which a zero byte follows. A subnormal result is accepted.
static inline bool tribe_long_parse(const unsigned char *text, size_t count, tribe_long *result) {
    char *end;
    errno = 0;
    long double value = strtold((const char *)text, &end);
    bool is_lost = errno == ERANGE && (isinf(value) || value == 0);
    *result = tribe_long_pack(value);
    return end == (const char *)text + count && !isspace(text[0]) && !isnan(value) && !is_lost;
}

// Writes 17 digits behind the point. Returns the length of the whole text, as `snprintf` does.
static inline int tribe_long_print(tribe_long number, unsigned char *text, size_t capacity) {
    return snprintf((char *)text, capacity, "%.17Lf", tribe_long_unpack(number));
}

#endif
