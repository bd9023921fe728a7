// The table of the files that are compiled into the program. The target CAssetData defines it, and only executables
// depend on that target, so an edited file recompiles no module.
#include <stddef.h>
#include <stdint.h>

typedef struct {
    const char *name;
    const uint8_t *bytes;
    size_t count;
} tribe_asset;

/// NULL if `index` is past the end of the table.
const tribe_asset *tribe_asset_at(size_t index);
