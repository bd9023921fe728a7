// A layer between SQLite and the database file that keeps a checksum in the last 8 bytes of each page. It is C because
// SQLite's files are structs that a layer extends in place.
//
// Zeros stand for no checksum, and SQLite only ever sees zeros. So the pages in the write-ahead log have none, and stay
// valid if another program, such as the sqlite3 shell, moves them into the database. They cannot have a real one:
// SQLite has computed the log's own checksum before it writes.
//
// Adding a checksum changes only the page's last sector, which a power cut cannot tear. The first page gets its
// checksum last, and so tells whether the file is *sealed*.
#include "CPageSums.h"

#include <stdint.h>
#include <string.h>
#include <xxhash.h>

enum {
    PAGE = TRIBE_PAGE_BYTES,
    CONTENT = TRIBE_PAGE_BYTES - TRIBE_PAGE_SUM_BYTES,
    // The byte of the file's header that counts the reserved bytes of each page.
    RESERVE_OFFSET = 20,
    FILE_HEADER = 100,
    SECTOR = 512,
    FAILURES = 61,
};

// It follows the system's file in memory. The file's methods point to it, so they lead from one to the other.
typedef struct {
    sqlite3_io_methods methods;
    const sqlite3_io_methods *plain;
    bool mends;
    bool has_room;
    // Pages from this offset on are written with checksums.
    sqlite3_int64 summed_from;
    // Pages that could not be mended, as their offset plus 1, by their number modulo the count.
    sqlite3_int64 failures[FAILURES];
} Layer;

static sqlite3_vfs *system_vfs, checking_vfs, mending_vfs;

static Layer *layer_of(sqlite3_file *file) { return (Layer *)file->pMethods; }

static sqlite3_file *file_of(sqlite3 *database) {
    sqlite3_file *file = 0;
    sqlite3_file_control(database, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    return file;
}

// MARK: Pages

static uint64_t stored_sum(const unsigned char *page) {
    uint64_t sum;
    memcpy(&sum, page + CONTENT, sizeof sum);
    return sum;
}

// The offset is the seed, so a page that was written to the wrong place fails too.
static uint64_t sum_of(const unsigned char *page, sqlite3_int64 offset) {
    return XXH3_64bits_withSeed(page, CONTENT, offset);
}

// A zeroed last sector takes the checksum along. But a B-tree page keeps its first rows there.
static bool has_lost_rows(const unsigned char *page, sqlite3_int64 offset) {
    static const unsigned char zeros[SECTOR];
    const unsigned char *head = offset == 0 ? page + FILE_HEADER : page;
    bool is_tree = head[0] == 2 || head[0] == 5 || head[0] == 10 || head[0] == 13;
    return is_tree && (head[3] || head[4]) && memcmp(page + PAGE - SECTOR, zeros, SECTOR) == 0;
}

bool tribe_page_is_sound(const unsigned char *page, sqlite3_int64 offset, bool is_sealed) {
    if (stored_sum(page) != 0) return stored_sum(page) == sum_of(page, offset);
    return !is_sealed || !has_lost_rows(page, offset);
}

// A wrong guess would need two equal checksums among 2^15 tries, of 2^64.
static bool mend(Layer *layer, unsigned char *page, sqlite3_int64 offset) {
    // A salvage reads a broken page again for each row that it looks for.
    sqlite3_int64 *failure = &layer->failures[offset / PAGE % FAILURES];
    if (stored_sum(page) == 0 || *failure == offset + 1) return false;
    for (int bit = 0; bit < 8 * PAGE; bit++) {
        page[bit / 8] ^= 1 << bit % 8;
        if (tribe_page_is_sound(page, offset, false)) return true;
        page[bit / 8] ^= 1 << bit % 8;
    }
    *failure = offset + 1;
    return false;
}

// MARK: Files

static int read_page(sqlite3_file *file, unsigned char *page, sqlite3_int64 offset) {
    Layer *layer = layer_of(file);
    int code = layer->plain->xRead(file, page, PAGE, offset);
    if (code != SQLITE_OK) return code;
    bool is_sound = tribe_page_is_sound(page, offset, layer->summed_from == 0);
    if (!is_sound && !(layer->mends && mend(layer, page, offset))) return SQLITE_CORRUPT;
    memset(page + CONTENT, 0, TRIBE_PAGE_SUM_BYTES);
    return SQLITE_OK;
}

static int read_checked(sqlite3_file *file, void *bytes, int count, sqlite3_int64 offset) {
    Layer *layer = layer_of(file);
    int start = offset % PAGE;
    // SQLite reads the header before the write-ahead log, which may hold the whole version of a torn first page.
    bool is_header = offset < PAGE && count < PAGE;
    if (!layer->has_room || is_header || start + count > PAGE) return layer->plain->xRead(file, bytes, count, offset);
    if (count == PAGE) return read_page(file, bytes, offset);

    // Since 3.45, SQLite reads parts of long values past its cache.
    unsigned char page[PAGE];
    int code = read_page(file, page, offset - start);
    memcpy(bytes, page + start, count);
    return code;
}

static int write_summed(sqlite3_file *file, const void *bytes, int count, sqlite3_int64 offset) {
    Layer *layer = layer_of(file);
    if (offset == 0 && count == PAGE) {
        layer->has_room = ((const unsigned char *)bytes)[RESERVE_OFFSET] == TRIBE_PAGE_SUM_BYTES;
    }
    if (offset < layer->summed_from || count != PAGE) return layer->plain->xWrite(file, bytes, count, offset);

    unsigned char page[PAGE];
    uint64_t sum = sum_of(bytes, offset);
    memcpy(page, bytes, CONTENT);
    memcpy(page + CONTENT, &sum, sizeof sum);
    return layer->plain->xWrite(file, page, PAGE, offset);
}

static int system_file_bytes(void) { return (system_vfs->szOsFile + 7) / 8 * 8; }

static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *opened_flags) {
    int code = system_vfs->xOpen(system_vfs, name, file, flags, opened_flags);
    if (code != SQLITE_OK || !(flags & SQLITE_OPEN_MAIN_DB)) return code;

    unsigned char first[PAGE];
    code = file->pMethods->xRead(file, first, PAGE, 0);
    if (code != SQLITE_OK && code != SQLITE_IOERR_SHORT_READ) return code;
    bool has_room = first[RESERVE_OFFSET] == TRIBE_PAGE_SUM_BYTES;
    // Damage to this very byte must not switch the checks off.
    first[RESERVE_OFFSET] = TRIBE_PAGE_SUM_BYTES;
    has_room = has_room || stored_sum(first) == sum_of(first, 0);

    Layer *layer = (Layer *)((char *)file + system_file_bytes());
    *layer = (Layer){
        .methods = *file->pMethods,
        .plain = file->pMethods,
        .mends = vfs == &mending_vfs,
        .has_room = has_room,
        .summed_from = has_room && stored_sum(first) != 0 ? 0 : INT64_MAX,
    };
    // Version 2 has no memory mapping, which would go round the checks.
    layer->methods.iVersion = 2;
    layer->methods.xRead = read_checked;
    layer->methods.xWrite = write_summed;
    file->pMethods = &layer->methods;
    return SQLITE_OK;
}

static int register_vfs(sqlite3_vfs *vfs, const char *name) {
    *vfs = *system_vfs;
    vfs->zName = name;
    vfs->szOsFile = system_file_bytes() + sizeof(Layer);
    vfs->xOpen = open_file;
    return sqlite3_vfs_register(vfs, 0);
}

int tribe_register_page_sums(void) {
    system_vfs = sqlite3_vfs_find(0);
    if (!system_vfs) return SQLITE_ERROR;
    int code = register_vfs(&checking_vfs, TRIBE_VFS_CHECKING);
    return code != SQLITE_OK ? code : register_vfs(&mending_vfs, TRIBE_VFS_MENDING);
}

int tribe_read_file(sqlite3 *database, void *bytes, int count, sqlite3_int64 offset) {
    sqlite3_file *file = file_of(database);
    return file && file->pMethods ? layer_of(file)->plain->xRead(file, bytes, count, offset) : SQLITE_MISUSE;
}

// MARK: Sealing

bool tribe_can_seal(sqlite3 *database) {
    sqlite3_file *file = file_of(database);
    return file && file->pMethods && layer_of(file)->has_room;
}

bool tribe_is_sealed(sqlite3 *database) {
    return tribe_can_seal(database) && layer_of(file_of(database))->summed_from == 0;
}

// A page of zeros is a hole, which must not begin to take room.
static int seal_page(sqlite3_file *file, sqlite3_int64 offset) {
    static const unsigned char zeros[PAGE];
    const sqlite3_io_methods *plain = layer_of(file)->plain;
    unsigned char page[PAGE];
    int code = plain->xRead(file, page, PAGE, offset);
    if (code != SQLITE_OK || stored_sum(page) != 0 || memcmp(page, zeros, PAGE) == 0) return code;
    uint64_t sum = sum_of(page, offset);
    return plain->xWrite(file, &sum, sizeof sum, offset + CONTENT);
}

int tribe_seal(sqlite3 *database, sqlite3_int64 *offset, sqlite3_int64 count) {
    if (!tribe_can_seal(database)) return SQLITE_MISUSE;
    sqlite3_file *file = file_of(database);
    Layer *layer = layer_of(file);
    if (layer->summed_from > PAGE) layer->summed_from = PAGE;
    if (*offset < PAGE) *offset = PAGE;

    sqlite3_int64 size = 0, end = *offset + count;
    int code = layer->plain->xFileSize(file, &size);
    while (code == SQLITE_OK && *offset < end && *offset + PAGE <= size) {
        code = seal_page(file, *offset);
        if (code == SQLITE_OK) *offset += PAGE;
    }
    if (code == SQLITE_OK) code = layer->plain->xSync(file, SQLITE_SYNC_NORMAL);
    if (code != SQLITE_OK || *offset + PAGE <= size) return code;

    // If a power cut loses this write, the next opening seals the file again.
    code = seal_page(file, 0);
    if (code == SQLITE_OK) layer->summed_from = 0;
    return code;
}
