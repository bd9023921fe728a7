#include "StockLua.h"

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <lua5.1/lualib.h>
#include <stdlib.h>

// The stack slots that stay in place.
enum { SCRIPT = 1, ARGUMENTS };

lua_State *stock_lua_open(const char *script) {
    lua_State *lua = luaL_newstate();
    if (lua == NULL || luaL_loadstring(lua, script) != 0) abort();
    luaL_openlibs(lua);
    lua_newtable(lua);
    lua_pushvalue(lua, ARGUMENTS);
    lua_setglobal(lua, "ARGV");
    return lua;
}

void stock_lua_close(lua_State *lua) { lua_close(lua); }

void stock_lua_set_argument(lua_State *lua, int index, const uint8_t *bytes, size_t count) {
    lua_pushlstring(lua, (const char *)bytes, count);
    lua_rawseti(lua, ARGUMENTS, index);
}

const uint8_t *stock_lua_run(lua_State *lua, size_t *count) {
    lua_settop(lua, ARGUMENTS);
    lua_pushvalue(lua, SCRIPT);
    lua_pcall(lua, 0, 1, 0);
    return (const uint8_t *)lua_tolstring(lua, -1, count);
}
