// Wrappers for the parts of SQLite that Swift cannot import: pointer macros and variadic functions.
#ifndef TRIBE_CSQLITE_SHIM_H
#define TRIBE_CSQLITE_SHIM_H

#include <sqlite3.h>

static inline int tribe_bind_text_copy(sqlite3_stmt *statement, int index, const char *text, int count) {
    return sqlite3_bind_text(statement, index, text, count, SQLITE_TRANSIENT);
}

static inline int tribe_bind_blob_copy(sqlite3_stmt *statement, int index, const void *bytes, int count) {
    return sqlite3_bind_blob(statement, index, bytes, count, SQLITE_TRANSIENT);
}

// The bytes must stay where they are until the statement is reset.
static inline int tribe_bind_blob_in_place(sqlite3_stmt *statement, int index, const void *bytes, int count) {
    return sqlite3_bind_blob(statement, index, bytes, count, SQLITE_STATIC);
}

// Counting memory takes a lock for each allocation. This has no effect once SQLite is in use.
static inline int tribe_count_no_memory(void) { return sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0); }

// Closing the last connection leaves the write-ahead log as it is.
static inline int tribe_keep_log_on_close(sqlite3 *database) {
    return sqlite3_db_config(database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, (int *)0);
}

// Without this, newer releases prepare a statement again whenever a bound value could change its plan.
static inline int tribe_keep_query_plans(sqlite3 *database) {
    return sqlite3_db_config(database, SQLITE_DBCONFIG_ENABLE_QPSG, 1, (int *)0);
}

#endif
