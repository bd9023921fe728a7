// `bit` for scripts: operations on signed 32-bit integers, with the behaviour of LuaBitOp in Redis.
#include "internal.h"

#include <string.h>

// Adding 2^52 + 2^51 rounds to the nearest integer and leaves its low 32 bits at the end of the mantissa. Unlike a
// cast, this is defined for every number.
static uint32_t check_bits(lua_State *lua, int index) {
    double shifted = luaL_checknumber(lua, index) + 6755399441055744.0;
    uint64_t bits;
    memcpy(&bits, &shifted, sizeof bits);
    return (uint32_t)bits;
}

static unsigned check_distance(lua_State *lua) { return check_bits(lua, 2) & 31; }

static int push_bits(lua_State *lua, uint32_t bits) {
    lua_pushnumber(lua, (int32_t)bits);
    return 1;
}

static int to_bit(lua_State *lua) { return push_bits(lua, check_bits(lua, 1)); }

static int bit_not(lua_State *lua) { return push_bits(lua, ~check_bits(lua, 1)); }

static int swap_bytes(lua_State *lua) { return push_bits(lua, __builtin_bswap32(check_bits(lua, 1))); }

static int bit_and(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    for (int index = lua_gettop(lua); index > 1; index--) bits &= check_bits(lua, index);
    return push_bits(lua, bits);
}

static int bit_or(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    for (int index = lua_gettop(lua); index > 1; index--) bits |= check_bits(lua, index);
    return push_bits(lua, bits);
}

static int bit_xor(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    for (int index = lua_gettop(lua); index > 1; index--) bits ^= check_bits(lua, index);
    return push_bits(lua, bits);
}

static int shift_left(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    return push_bits(lua, bits << check_distance(lua));
}

static int shift_right(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    return push_bits(lua, bits >> check_distance(lua));
}

static int shift_right_with_sign(lua_State *lua) {
    int32_t number = (int32_t)check_bits(lua, 1);
    return push_bits(lua, (uint32_t)(number >> check_distance(lua)));
}

static int rotate_left(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    unsigned distance = check_distance(lua);
    return push_bits(lua, bits << distance | bits >> (-distance & 31));
}

static int rotate_right(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    unsigned distance = check_distance(lua);
    return push_bits(lua, bits >> distance | bits << (-distance & 31));
}

// A negative number of digits asks for upper case.
static int to_hex(lua_State *lua) {
    uint32_t bits = check_bits(lua, 1);
    int64_t wanted = lua_isnone(lua, 2) ? 8 : (int32_t)check_bits(lua, 2);
    const char *digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
    if (wanted < 0) wanted = -wanted;
    char text[8];
    size_t count = wanted < 8 ? (size_t)wanted : 8;
    for (size_t index = count; index > 0; index--, bits >>= 4) text[index - 1] = digits[bits & 15];
    lua_pushlstring(lua, text, count);
    return 1;
}

void push_bit(lua_State *lua) {
    static const luaL_Reg functions[] = {
        {"tobit", to_bit},     {"tohex", to_hex},      {"bnot", bit_not},       {"bswap", swap_bytes},
        {"band", bit_and},     {"bor", bit_or},        {"bxor", bit_xor},       {"rol", rotate_left},
        {"ror", rotate_right}, {"lshift", shift_left}, {"rshift", shift_right}, {"arshift", shift_right_with_sign},
        {NULL, NULL},
    };
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
}
