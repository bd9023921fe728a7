// Reuses small blocks of memory. Lua's collector frees hundreds at once, which overflows glibc's thread cache and
// sends most allocations down its slow path.
#include "internal.h"

#include <stdlib.h>

#if __has_feature(address_sanitizer)
// Rounded sizes would hide overruns from the sanitizer, and spare blocks would hide uses after free.
enum { GRAIN = 1 };
static const size_t SPARE_BYTES_MAX = 0;
#else
enum { GRAIN = 16 };
static const size_t SPARE_BYTES_MAX = 256 << 10;
#endif

// Blocks of a class have `class * GRAIN` bytes. Larger sizes have no list.
static size_t class_of(size_t size) { return (size + GRAIN - 1) / GRAIN; }

static void *take(blocks *spare, size_t size) {
    size_t class = class_of(size);
    if (class >= BLOCK_CLASSES) return malloc(size);
    void **block = spare->lists[class];
    if (block == NULL) return malloc(class * GRAIN);
    spare->lists[class] = *block;
    spare->bytes -= class * GRAIN;
    return block;
}

void blocks_release(blocks *spare, void *block, size_t size) {
    size_t class = class_of(size);
    if (block == NULL) return;
    if (class >= BLOCK_CLASSES || spare->bytes >= SPARE_BYTES_MAX) {
        free(block);
        return;
    }
    *(void **)block = spare->lists[class];
    spare->lists[class] = block;
    spare->bytes += class * GRAIN;
}

void *blocks_resize(blocks *spare, void *block, size_t size) {
    return block == NULL ? take(spare, size) : realloc(block, class_of(size) * GRAIN);
}

void blocks_free_all(blocks *spare) {
    for (size_t class = 1; class < BLOCK_CLASSES; class++) {
        while (spare->lists[class] != NULL) free(take(spare, class * GRAIN));
    }
}
