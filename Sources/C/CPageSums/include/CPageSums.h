#include <sqlite3.h>
#include <stdbool.h>

/// The size of a page, and of the checksum at its end, which SQLite has to reserve.
enum { TRIBE_PAGE_BYTES = 4096, TRIBE_PAGE_SUM_BYTES = 8 };

/// The VFS that answers SQLITE_CORRUPT for a page whose checksum fails.
#define TRIBE_VFS_CHECKING "tribe"
/// The same, but it first looks for one flipped bit, and reads the page as it was. That takes about 10 ms.
#define TRIBE_VFS_MENDING "tribe-mending"

/// Call it once, before the first database is opened.
int tribe_register_page_sums(void);

/// Whether the page at this offset of a file has the right checksum, or may well have none.
bool tribe_page_is_sound(const unsigned char *page, sqlite3_int64 offset, bool is_sealed);

// The rest needs a connection to a file, through one of the two.

/// Whether the file's pages have room for checksums.
bool tribe_can_seal(sqlite3 *database);

/// Whether all pages have been given checksums.
bool tribe_is_sealed(sqlite3 *database);

/// Gives the pages from `*offset` on checksums, up to `count` bytes of them, and advances `*offset`. Begin at 0, and go
/// on until the file is sealed. All later writes keep the checksums current.
int tribe_seal(sqlite3 *database, sqlite3_int64 *offset, sqlite3_int64 count);

/// Reads unchecked bytes through SQLite's own descriptor. Closing a second one would drop the process's lock.
int tribe_read_file(sqlite3 *database, void *bytes, int count, sqlite3_int64 offset);
