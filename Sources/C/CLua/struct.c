// `struct` for scripts: packs numbers and strings by a format, with the behaviour and the errors of Redis 7.0 on a
// little-endian 64-bit machine.
#include "internal.h"

#include <limits.h>
#include <string.h>

static const int INTEGER_BYTES_MAX = 32;
static const int NATIVE_ALIGNMENT = 8;

typedef enum { SIGNED, UNSIGNED, FLOAT, PADDING, CHARACTERS, TERMINATED, OTHER } field_kind;

typedef struct {
    char letter;
    field_kind kind;
    // Zero for a string whose size depends on the data.
    size_t size;
} field;

typedef struct {
    lua_State *lua;
    const char *at;
    int is_big_endian;
    size_t alignment;
} format;

// MARK: - Formats

static format check_format(lua_State *lua) { return (format){lua, luaL_checkstring(lua, 1), 0, 1}; }

static int is_digit(char letter) { return letter >= '0' && letter <= '9'; }

static int read_size(format *format, int fallback) {
    if (!is_digit(*format->at)) return fallback;
    int64_t size = 0;
    while (is_digit(*format->at)) {
        size = size * 10 + (*format->at++ - '0');
        if (size > INT_MAX) luaL_error(format->lua, "integral size overflow");
    }
    return (int)size;
}

static field read_field(format *format) {
    look_sometimes(format->lua);
    char letter = *format->at++;
    field_kind integer = letter >= 'a' ? SIGNED : UNSIGNED;
    switch (letter) {
    case 'b': case 'B': return (field){letter, integer, 1};
    case 'h': case 'H': return (field){letter, integer, 2};
    case 'l': case 'L': case 'T': return (field){letter, integer, 8};
    case 'i': case 'I': {
        int size = read_size(format, 4);
        if (size > INTEGER_BYTES_MAX) {
            luaL_error(format->lua, "integral size %d is larger than limit of %d", size, INTEGER_BYTES_MAX);
        }
        return (field){letter, integer, (size_t)size};
    }
    case 'f': return (field){letter, FLOAT, 4};
    case 'd': return (field){letter, FLOAT, 8};
    case 'x': return (field){letter, PADDING, 1};
    case 'c': return (field){letter, CHARACTERS, (size_t)read_size(format, 1)};
    case 's': return (field){letter, TERMINATED, 0};
    default: return (field){letter, OTHER, 0};
    }
}

static void apply_option(format *format, char letter) {
    if (letter == '<' || letter == '>') {
        format->is_big_endian = letter == '>';
    } else if (letter == '!') {
        int alignment = read_size(format, NATIVE_ALIGNMENT);
        if (alignment == 0 || (alignment & (alignment - 1)) != 0) {
            luaL_error(format->lua, "alignment %d is not a power of 2", alignment);
        }
        format->alignment = (size_t)alignment;
    } else if (letter != ' ') {
        luaL_argerror(format->lua, 1, lua_pushfstring(format->lua, "invalid format option '%c'", letter));
    }
}

static size_t padding_before(const format *format, field field, size_t offset) {
    if (field.size == 0 || field.kind == CHARACTERS) return 0;
    size_t unit = field.size < format->alignment ? field.size : format->alignment;
    return (unit - (offset & (unit - 1))) & (unit - 1);
}

static int struct_size(lua_State *lua) {
    format format = check_format(lua);
    size_t size = 0;
    while (*format.at != 0) {
        field field = read_field(&format);
        luaL_argcheck(lua, field.kind != TERMINATED, 1, "option 's' has no fixed size");
        luaL_argcheck(lua, field.kind != CHARACTERS || field.size > 0, 1, "option 'c0' has no fixed size");
        // Redis skips unknown letters and digits here, though not when it packs.
        int is_skipped = is_digit(field.letter) || ((field.letter | 0x20) >= 'a' && (field.letter | 0x20) <= 'z');
        if (field.kind == OTHER && !is_skipped) apply_option(&format, field.letter);
        size += padding_before(&format, field, size) + field.size;
    }
    lua_pushnumber(lua, (lua_Number)size);
    return 1;
}

// MARK: - Packing

// C leaves the conversion of numbers out of range undefined; these are the results of Redis on x86.
static uint64_t integer_bits(double number) {
    if (number >= 0x1p63) return number < 0x1p64 ? (uint64_t)number : 0;
    return (uint64_t)(number >= -0x1p63 ? (int64_t)number : INT64_MIN);
}

static uint64_t float_bits(double number, size_t size) {
    union { float number; uint32_t bits; } narrow = {(float)number};
    union { double number; uint64_t bits; } wide = {number};
    return size == 4 ? narrow.bits : wide.bits;
}

static void pack_bits(const format *format, buffer *output, uint64_t bits, size_t size) {
    for (size_t index = 0; index < size; index++) {
        size_t place = format->is_big_endian ? size - 1 - index : index;
        buffer_append_byte(output, place < 8 ? (uint8_t)(bits >> 8 * place) : 0);
    }
}

static void pack_string(lua_State *lua, buffer *output, field field, int index) {
    size_t count;
    const char *text = luaL_checklstring(lua, index, &count);
    // Redis blames the following argument.
    luaL_argcheck(lua, count >= field.size, index + 1, "string too short");
    buffer_append(output, text, field.size > 0 ? field.size : count);
    if (field.kind == TERMINATED) buffer_append_byte(output, 0);
}

static int struct_pack(lua_State *lua) {
    format format = check_format(lua);
    buffer *output = empty_scratch(lua);
    int index = 2;
    // Errors call a missing argument nil.
    lua_pushnil(lua);
    while (*format.at != 0) {
        field field = read_field(&format);
        pack_bits(&format, output, 0, padding_before(&format, field, output->count));
        switch (field.kind) {
        case SIGNED:
        case UNSIGNED: pack_bits(&format, output, integer_bits(luaL_checknumber(lua, index++)), field.size); break;
        case FLOAT:
            pack_bits(&format, output, float_bits(luaL_checknumber(lua, index++), field.size), field.size);
            break;
        case PADDING: buffer_append_byte(output, 0); break;
        case CHARACTERS:
        case TERMINATED: pack_string(lua, output, field, index++); break;
        case OTHER: apply_option(&format, field.letter); break;
        }
        check_room(lua, output);
    }
    lua_pushlstring(lua, output->count > 0 ? (const char *)output->bytes : "", output->count);
    return 1;
}

// MARK: - Unpacking

// Keeps the low 64 bits of a wider number.
static uint64_t unpack_bits(const format *format, const char *at, size_t size) {
    uint64_t bits = 0;
    for (size_t index = 0; index < size; index++) {
        bits = bits << 8 | (uint8_t)at[format->is_big_endian ? index : size - 1 - index];
    }
    return bits;
}

static lua_Number unpack_number(const format *format, field field, const char *at) {
    uint64_t bits = unpack_bits(format, at, field.size);
    if (field.kind == FLOAT) return float_of_bits(bits, field.size);
    if (field.kind == UNSIGNED || field.size == 0) return (lua_Number)bits;
    size_t unused = field.size < 8 ? 64 - 8 * field.size : 0;
    return (lua_Number)((int64_t)(bits << unused) >> unused);
}

// The size of a `c0` field is the value before it, which it replaces.
static size_t pop_size(lua_State *lua, int base, size_t available) {
    if (lua_gettop(lua) == base || !lua_isnumber(lua, -1)) luaL_error(lua, "format 'c0' needs a previous size");
    lua_Number size = lua_tonumber(lua, -1);
    luaL_argcheck(lua, size > -1 && size < (lua_Number)available + 1, 2, "data string too short");
    lua_pop(lua, 1);
    return (size_t)size;
}

// Returns the values and the position after them.
static int struct_unpack(lua_State *lua) {
    format format = check_format(lua);
    size_t count;
    const char *data = luaL_checklstring(lua, 2, &count);
    size_t offset = (size_t)luaL_optinteger(lua, 3, 1);
    luaL_argcheck(lua, offset > 0, 3, "offset must be 1 or greater");
    offset--;
    int base = lua_gettop(lua);
    while (*format.at != 0) {
        field field = read_field(&format);
        luaL_argcheck(lua, offset <= count, 2, "data string too short");
        offset += padding_before(&format, field, offset);
        luaL_argcheck(lua, offset + field.size <= count, 2, "data string too short");
        luaL_checkstack(lua, 2, "too many results");
        const char *at = data + offset, *end;
        switch (field.kind) {
        case SIGNED:
        case UNSIGNED:
        case FLOAT: lua_pushnumber(lua, unpack_number(&format, field, at)); break;
        case PADDING: break;
        case CHARACTERS:
            if (field.size == 0) field.size = pop_size(lua, base, count - offset);
            lua_pushlstring(lua, at, field.size);
            break;
        case TERMINATED:
            end = memchr(at, 0, count - offset);
            if (end == NULL) return luaL_error(lua, "unfinished string in data");
            lua_pushlstring(lua, at, (size_t)(end - at));
            field.size = (size_t)(end - at) + 1;
            break;
        case OTHER: apply_option(&format, field.letter); break;
        }
        offset += field.size;
    }
    lua_pushinteger(lua, (lua_Integer)(offset + 1));
    return lua_gettop(lua) - base;
}

void push_struct(lua_State *lua) {
    static const luaL_Reg functions[] = {
        {"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}, {NULL, NULL},
    };
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
}
