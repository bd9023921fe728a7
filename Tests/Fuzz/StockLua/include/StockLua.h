// Lua 5.1 with its own libraries and no sandbox: the twin of our patterns. It holds one script.
#ifndef TRIBE_STOCK_LUA_H
#define TRIBE_STOCK_LUA_H

#include <stddef.h>
#include <stdint.h>

struct lua_State;

// Aborts if the script does not compile.
struct lua_State *stock_lua_open(const char *script);
void stock_lua_close(struct lua_State *lua);

// Sets `ARGV[index]`.
void stock_lua_set_argument(struct lua_State *lua, int index, const uint8_t *bytes, size_t count);

// The string that the script returns, or its error. Valid until the next run.
const uint8_t *stock_lua_run(struct lua_State *lua, size_t *count);

#endif
