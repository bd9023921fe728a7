// `cmsgpack` for scripts: MessagePack with the behaviour and the errors of Redis 7.0. Like Redis, it knows neither the
// binary nor the extension types.
#include "internal.h"

#include <float.h>
#include <math.h>
#include <string.h>

// Deeper tables are packed as nil, which also ends cycles.
static const int PACK_DEPTH_MAX = 16;
static const int UNPACK_DEPTH_MAX = 1000;

// The first byte of a value. Formats for wider numbers or lengths follow the one that is named.
enum {
    FIXED_MAP = 0x80,
    FIXED_ARRAY = 0x90,
    FIXED_STRING = 0xA0,
    NIL = 0xC0,
    FALSE = 0xC2,
    TRUE = 0xC3,
    FLOAT_32 = 0xCA,
    FLOAT_64 = 0xCB,
    UNSIGNED_8 = 0xCC,
    SIGNED_8 = 0xD0,
    STRING_8 = 0xD9,
    ARRAY_16 = 0xDC,
    MAP_16 = 0xDE,
    FIXED_NEGATIVE = 0xE0,
};

// MARK: - Packing

static void pack_head(buffer *output, int format, uint64_t number, int width) {
    uint8_t bytes[9] = {(uint8_t)format};
    for (int index = width; index > 0; index--, number >>= 8) bytes[index] = (uint8_t)number;
    buffer_append(output, bytes, (size_t)width + 1);
}

// The smallest of 1, 2, 4 and 8 bytes that holds the number, as a power of two.
static int width_exponent(uint64_t number) {
    return number <= UINT8_MAX ? 0 : number <= UINT16_MAX ? 1 : number <= UINT32_MAX ? 2 : 3;
}

static void pack_integer(buffer *output, int64_t integer) {
    if (integer >= -32 && integer < 128) return buffer_append_byte(output, (uint8_t)integer);
    int exponent = width_exponent(integer < 0 ? ~(uint64_t)integer << 1 : (uint64_t)integer);
    pack_head(output, (integer < 0 ? SIGNED_8 : UNSIGNED_8) + exponent, (uint64_t)integer, 1 << exponent);
}

static void pack_number(buffer *output, double number) {
    if (number >= -0x1p63 && number < 0x1p63 && floor(number) == number) return pack_integer(output, (int64_t)number);
    if (isinf(number) || (fabs(number) <= FLT_MAX && (float)number == number)) {
        float narrow = (float)number;
        uint32_t bits;
        memcpy(&bits, &narrow, sizeof bits);
        return pack_head(output, FLOAT_32, bits, 4);
    }
    uint64_t bits;
    memcpy(&bits, &number, sizeof bits);
    pack_head(output, FLOAT_64, bits, 8);
}

static void pack_string(buffer *output, const char *text, size_t count) {
    if (count < 32) {
        buffer_append_byte(output, (uint8_t)(FIXED_STRING | count));
    } else {
        pack_head(output, STRING_8 + width_exponent(count), count, 1 << width_exponent(count));
    }
    buffer_append(output, text, count);
}

static void pack_count(buffer *output, int fixed_format, int long_format, int count) {
    if (count < 16) return buffer_append_byte(output, (uint8_t)(fixed_format | count));
    int is_wide = count > UINT16_MAX;
    pack_head(output, long_format + is_wide, (uint64_t)count, is_wide ? 4 : 2);
}

// Counts the keys of the table at the top, and returns whether they are exactly 1 to `count`.
static int is_array(lua_State *lua, int *count) {
    int has_only_positions = 1;
    double last = 0;
    *count = 0;
    lua_pushnil(lua);
    while (lua_next(lua, -2)) {
        lua_pop(lua, 1);
        double key = lua_type(lua, -1) == LUA_TNUMBER ? lua_tonumber(lua, -1) : 0;
        if (key < 1 || floor(key) != key) has_only_positions = 0;
        if (key > last) last = key;
        ++*count;
    }
    return has_only_positions && last == *count;
}

static void pack_value(lua_State *lua, buffer *output, int depth);

static void pack_table(lua_State *lua, buffer *output, int depth) {
    if (depth == PACK_DEPTH_MAX) return buffer_append_byte(output, NIL);
    luaL_checkstack(lua, 4, "too many nested tables");
    look_sometimes(lua);
    int count;
    if (is_array(lua, &count)) {
        pack_count(output, FIXED_ARRAY, ARRAY_16, count);
        for (int index = 1; index <= count; index++) {
            lua_rawgeti(lua, -1, index);
            pack_value(lua, output, depth + 1);
        }
        return;
    }
    pack_count(output, FIXED_MAP, MAP_16, count);
    lua_pushnil(lua);
    while (lua_next(lua, -2)) {
        lua_pushvalue(lua, -2);
        pack_value(lua, output, depth + 1);
        pack_value(lua, output, depth + 1);
    }
}

// Packs the value at the top and pops it.
static void pack_value(lua_State *lua, buffer *output, int depth) {
    size_t count;
    const char *text;
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        text = lua_tolstring(lua, -1, &count);
        pack_string(output, text, count);
        break;
    case LUA_TNUMBER: pack_number(output, lua_tonumber(lua, -1)); break;
    case LUA_TBOOLEAN: buffer_append_byte(output, lua_toboolean(lua, -1) ? TRUE : FALSE); break;
    case LUA_TTABLE: pack_table(lua, output, depth); break;
    default: buffer_append_byte(output, NIL);
    }
    check_room(lua, output);
    lua_pop(lua, 1);
}

static int pack(lua_State *lua) {
    int count = lua_gettop(lua);
    luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
    buffer *output = empty_scratch(lua);
    for (int index = 1; index <= count; index++) {
        lua_pushvalue(lua, index);
        pack_value(lua, output, 0);
    }
    lua_pushlstring(lua, (const char *)output->bytes, output->count);
    return 1;
}

// MARK: - Unpacking

typedef struct {
    lua_State *lua;
    const uint8_t *at;
    const uint8_t *end;
} reader;

static const uint8_t *take(reader *reader, uint64_t count) {
    if (count > (uint64_t)(reader->end - reader->at)) luaL_error(reader->lua, "Missing bytes in input.");
    reader->at += count;
    return reader->at - count;
}

static uint64_t take_number(reader *reader, int width) {
    const uint8_t *bytes = take(reader, (uint64_t)width);
    uint64_t number = 0;
    for (int index = 0; index < width; index++) number = number << 8 | bytes[index];
    return number;
}

static void unpack_signed(reader *reader, int width) {
    int unused = 64 - 8 * width;
    lua_pushnumber(reader->lua, (lua_Number)((int64_t)(take_number(reader, width) << unused) >> unused));
}

static void unpack_float(reader *reader, int width) {
    uint64_t bits = take_number(reader, width);
    lua_pushnumber(reader->lua, float_of_bits(bits, (size_t)width));
}

static void unpack_string(reader *reader, uint64_t count) {
    lua_pushlstring(reader->lua, (const char *)take(reader, count), count);
}

static void unpack_value(reader *reader, int depth);

// Allocates nothing in advance, because the count may be a lie.
static void unpack_table(reader *reader, uint64_t count, int is_map, int depth) {
    lua_State *lua = reader->lua;
    if (depth >= UNPACK_DEPTH_MAX || !lua_checkstack(lua, 4)) luaL_error(lua, "stack overflow (nested too deeply)");
    lua_newtable(lua);
    for (uint64_t index = 1; index <= count; index++) {
        look_sometimes(lua);
        if (is_map) {
            unpack_value(reader, depth + 1);
        } else {
            lua_pushnumber(lua, (lua_Number)index);
        }
        unpack_value(reader, depth + 1);
        lua_rawset(lua, -3);
    }
}

static void unpack_value(reader *reader, int depth) {
    lua_State *lua = reader->lua;
    int format = *take(reader, 1);
    if (format < FIXED_MAP || format >= FIXED_NEGATIVE) return lua_pushnumber(lua, (int8_t)format);
    if (format < FIXED_STRING) return unpack_table(reader, format & 15, format < FIXED_ARRAY, depth);
    if (format < NIL) return unpack_string(reader, format & 31);
    switch (format) {
    case NIL: return lua_pushnil(lua);
    case FALSE ... TRUE: return lua_pushboolean(lua, format == TRUE);
    case FLOAT_32 ... FLOAT_64: return unpack_float(reader, 4 << (format - FLOAT_32));
    // As in Redis, numbers from 2^63 on become negative.
    case UNSIGNED_8 ... UNSIGNED_8 + 3:
        return lua_pushnumber(lua, (lua_Number)(int64_t)take_number(reader, 1 << (format - UNSIGNED_8)));
    case SIGNED_8 ... SIGNED_8 + 3: return unpack_signed(reader, 1 << (format - SIGNED_8));
    case STRING_8 ... STRING_8 + 2: return unpack_string(reader, take_number(reader, 1 << (format - STRING_8)));
    case ARRAY_16 ... MAP_16 + 1:
        return unpack_table(reader, take_number(reader, 2 << (format & 1)), format >= MAP_16, depth);
    default: luaL_error(lua, "Bad data format in input.");
    }
}

// Returns the offset of the rest, or -1 at the end, and up to `limit` values. If `limit` and `offset` are both zero,
// returns all values and no offset.
static int unpack_some(lua_State *lua, int limit, int offset) {
    size_t count;
    const uint8_t *start = (const uint8_t *)luaL_checklstring(lua, 1, &count);
    if (offset < 0 || limit < 0) {
        // Redis names the length of the input here, not the limit.
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", offset, (int)count);
    }
    if ((size_t)offset > count) {
        return luaL_error(lua, "Start offset %d greater than input length %d.", offset, (int)count);
    }
    int takes_all = limit == 0 && offset == 0, found = 0;
    reader reader = {lua, start + offset, start + count};
    lua_settop(lua, 1);
    for (; reader.at < reader.end && (takes_all || found < limit); found++) {
        luaL_checkstack(lua, 1, "too many return values at once; use unpack_one or unpack_limit instead.");
        unpack_value(&reader, 0);
    }
    if (takes_all) return found;
    luaL_checkstack(lua, 1, "too many return values at once");
    lua_pushnumber(lua, reader.at == reader.end ? -1 : (lua_Number)(reader.at - start));
    lua_replace(lua, 1);
    return found + 1;
}

static int unpack_all(lua_State *lua) { return unpack_some(lua, 0, 0); }

static int unpack_one(lua_State *lua) { return unpack_some(lua, 1, luaL_optint(lua, 2, 0)); }

static int unpack_limit(lua_State *lua) {
    int limit = luaL_checkint(lua, 2);
    return unpack_some(lua, limit, luaL_optint(lua, 3, 0));
}

void push_msgpack(lua_State *lua) {
    static const luaL_Reg functions[] = {
        {"pack", pack}, {"unpack", unpack_all}, {"unpack_one", unpack_one}, {"unpack_limit", unpack_limit},
        {NULL, NULL},
    };
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
}
