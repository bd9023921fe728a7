#include <stddef.h>
#include <stdint.h>

/// A file that is compiled into the program.
typedef struct {
    const char *name;
    const uint8_t *bytes;
    size_t count;
} tribe_asset;

/// NULL if there is no file of this name.
const tribe_asset *tribe_asset_named(const char *name);
