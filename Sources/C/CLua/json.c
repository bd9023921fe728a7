// `cjson` for scripts: written anew after the behaviour of lua-cjson 2.1 as Redis has it, with its errors.
#include "internal.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

// Arrays and objects in each other.
static const int DEPTH_MAX = 1000;
// An array of more than ten places has to be full to a half at least.
static const int SPARSE_RATIO = 2, SPARSE_SAFE = 10;

// MARK: - Encoding

static void encode_string(buffer *output, const char *text, size_t count) {
    static const char digits[] = "0123456789abcdef", from[] = "\b\t\n\f\r\"\\/", to[] = "btnfr\"\\/";
    size_t start = 0;
    buffer_append_byte(output, '"');
    for (size_t index = 0; index < count; index++) {
        uint8_t byte = (uint8_t)text[index];
        if (byte >= 0x20 && byte != '"' && byte != '\\' && byte != '/' && byte != 0x7F) continue;
        buffer_append(output, text + start, index - start);
        start = index + 1;
        const char *found = byte == 0 ? NULL : strchr(from, byte);
        if (found != NULL) {
            char escape[2] = {'\\', to[found - from]};
            buffer_append(output, escape, 2);
        } else {
            char escape[6] = {'\\', 'u', '0', '0', digits[byte >> 4], digits[byte & 15]};
            buffer_append(output, escape, 6);
        }
    }
    buffer_append(output, text + start, count - start);
    buffer_append_byte(output, '"');
}

static int refuse(lua_State *lua, int index, const char *reason) {
    return luaL_error(lua, "Cannot serialise %s: %s", luaL_typename(lua, index), reason);
}

static void encode_number(lua_State *lua, buffer *output, int index) {
    double number = lua_tonumber(lua, index);
    if (!isfinite(number)) refuse(lua, index, "must not be NaN or Inf");
    char digits[32];
    buffer_append(output, digits, (size_t)snprintf(digits, sizeof digits, "%.14g", number));
}

// The length of the array at the top; below zero: it is an object.
static int array_length(lua_State *lua) {
    double last = 0;
    int count = 0;
    lua_pushnil(lua);
    while (lua_next(lua, -2)) {
        lua_pop(lua, 1);
        double key = lua_type(lua, -1) == LUA_TNUMBER ? lua_tonumber(lua, -1) : 0;
        if (!(key >= 1 && floor(key) == key)) {
            lua_pop(lua, 1);
            return -1;
        }
        if (key > last) last = key;
        count++;
    }
    if (last > (double)count * SPARSE_RATIO && last > SPARSE_SAFE) refuse(lua, -1, "excessively sparse array");
    return (int)last;
}

static void encode(lua_State *lua, buffer *output, int depth);

static void encode_object(lua_State *lua, buffer *output, int depth) {
    int is_first = 1;
    buffer_append_byte(output, '{');
    lua_pushnil(lua);
    while (lua_next(lua, -2)) {
        if (!is_first) buffer_append_byte(output, ',');
        is_first = 0;
        if (lua_type(lua, -2) == LUA_TNUMBER) {
            buffer_append_byte(output, '"');
            encode_number(lua, output, -2);
            buffer_append_byte(output, '"');
        } else if (lua_type(lua, -2) == LUA_TSTRING) {
            size_t count;
            const char *text = lua_tolstring(lua, -2, &count);
            encode_string(output, text, count);
        } else {
            refuse(lua, -2, "table key must be a number or string");
        }
        buffer_append_byte(output, ':');
        encode(lua, output, depth);
        lua_pop(lua, 1);
    }
    buffer_append_byte(output, '}');
}

static void encode_table(lua_State *lua, buffer *output, int depth) {
    if (depth > DEPTH_MAX || !lua_checkstack(lua, 4)) {
        luaL_error(lua, "Cannot serialise, excessive depth (%d)", depth);
    }
    look_sometimes(lua);
    int length = array_length(lua);
    if (length <= 0) return encode_object(lua, output, depth);
    buffer_append_byte(output, '[');
    for (int index = 1; index <= length; index++) {
        if (index > 1) buffer_append_byte(output, ',');
        lua_rawgeti(lua, -1, index);
        encode(lua, output, depth);
        lua_pop(lua, 1);
    }
    buffer_append_byte(output, ']');
}

static void encode(lua_State *lua, buffer *output, int depth) {
    size_t count;
    const char *text;
    switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
        text = lua_tolstring(lua, -1, &count);
        encode_string(output, text, count);
        break;
    case LUA_TNUMBER: encode_number(lua, output, -1); break;
    case LUA_TBOOLEAN: buffer_append_text(output, lua_toboolean(lua, -1) ? "true" : "false"); break;
    case LUA_TTABLE: encode_table(lua, output, depth + 1); break;
    case LUA_TNIL: buffer_append_text(output, "null"); break;
    default:
        if (!lua_islightuserdata(lua, -1) || lua_touserdata(lua, -1) != NULL) refuse(lua, -1, "type not supported");
        buffer_append_text(output, "null");
    }
    check_room(lua, output);
}

static int json_encode(lua_State *lua) {
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    buffer *output = empty_scratch(lua);
    encode(lua, output, 0);
    lua_pushlstring(lua, (const char *)output->bytes, output->count);
    return 1;
}

// MARK: - Decoding

typedef struct {
    lua_State *lua;
    const char *start;
    // Text of Lua ends in a zero, so one byte may always be read ahead.
    const char *at;
    const char *end;
    int depth;
} parser;

static void skip_spaces(parser *parser) {
    while (parser->at < parser->end && strchr(" \t\n\r", *parser->at) != NULL && *parser->at != 0) parser->at++;
}

static void refuse_token(parser *parser, const char *expected, const char *found, const char *at) {
    luaL_error(
        parser->lua, "Expected %s but found %s at character %d", expected, found, (int)(at - parser->start) + 1);
}

// Raises an error that names the unexpected token at the current position.
static void refuse_here(parser *parser, const char *expected) {
    static const struct {
        const char *text;
        const char *name;
    } tokens[] = {
        {"{", "T_OBJ_BEGIN"}, {"}", "T_OBJ_END"}, {"[", "T_ARR_BEGIN"},  {"]", "T_ARR_END"},     {":", "T_COLON"},
        {",", "T_COMMA"},     {"\"", "T_STRING"}, {"true", "T_BOOLEAN"}, {"false", "T_BOOLEAN"}, {"null", "T_NULL"},
    };
    const char *name = "invalid token";
    if (parser->at >= parser->end || *parser->at == 0) {
        name = "T_END";
    } else if (strchr("-0123456789", *parser->at) != NULL) {
        name = "T_NUMBER";
    }
    for (size_t index = 0; index < sizeof tokens / sizeof *tokens; index++) {
        if (strncmp(parser->at, tokens[index].text, strlen(tokens[index].text)) == 0) name = tokens[index].name;
    }
    refuse_token(parser, expected, name, parser->at);
}

// Below zero: these are not four hexadecimal digits.
static int read_unit(const char *at) {
    int unit = 0;
    for (int index = 0; index < 4; index++) {
        char letter = at[index] | 0x20;
        if (at[index] >= '0' && at[index] <= '9') {
            unit = unit << 4 | (at[index] - '0');
        } else if (letter >= 'a' && letter <= 'f') {
            unit = unit << 4 | (letter - 'a' + 10);
        } else {
            return -1;
        }
    }
    return unit;
}

static void append_scalar(buffer *text, int scalar) {
    if (scalar < 0x80) return buffer_append_byte(text, (uint8_t)scalar);
    if (scalar < 0x800) {
        buffer_append_byte(text, (uint8_t)(0xC0 | scalar >> 6));
    } else {
        if (scalar < 0x10000) {
            buffer_append_byte(text, (uint8_t)(0xE0 | scalar >> 12));
        } else {
            buffer_append_byte(text, (uint8_t)(0xF0 | scalar >> 18));
            buffer_append_byte(text, (uint8_t)(0x80 | (scalar >> 12 & 0x3F)));
        }
        buffer_append_byte(text, (uint8_t)(0x80 | (scalar >> 6 & 0x3F)));
    }
    buffer_append_byte(text, (uint8_t)(0x80 | (scalar & 0x3F)));
}

// `at` stands behind `\u`. Returns how many letters it took; 0: it is none.
static size_t read_scalar(const char *at, const char *end, buffer *text) {
    int unit = end - at >= 4 ? read_unit(at) : -1;
    if (unit < 0 || (unit & 0xFC00) == 0xDC00) return 0;
    if ((unit & 0xFC00) != 0xD800) {
        append_scalar(text, unit);
        return 4;
    }
    int low = end - at >= 10 && at[4] == '\\' && at[5] == 'u' ? read_unit(at + 6) : -1;
    if (low < 0 || (low & 0xFC00) != 0xDC00) return 0;
    append_scalar(text, 0x10000 + ((unit & 0x3FF) << 10 | (low & 0x3FF)));
    return 10;
}

static void decode_string(parser *parser, const char *expected) {
    static const char from[] = "btnfr\"\\/", to[] = "\b\t\n\f\r\"\\/";
    buffer *text = empty_scratch(parser->lua);
    parser->at++;
    for (;;) {
        const char *start = parser->at;
        while (parser->at < parser->end && *parser->at != '"' && *parser->at != '\\') parser->at++;
        buffer_append(text, start, (size_t)(parser->at - start));
        if (parser->at >= parser->end) refuse_token(parser, expected, "unexpected end of string", parser->at);
        if (*parser->at++ == '"') break;
        char letter = *parser->at++;
        if (letter == 'u') {
            size_t count = read_scalar(parser->at, parser->end, text);
            if (count == 0) refuse_token(parser, expected, "invalid unicode escape code", parser->at - 2);
            parser->at += count;
        } else {
            const char *found = letter == 0 ? NULL : strchr(from, letter);
            if (found == NULL) refuse_token(parser, expected, "invalid escape code", parser->at - 2);
            buffer_append_byte(text, (uint8_t)to[found - from]);
        }
    }
    check_room(parser->lua, text);
    lua_pushlstring(parser->lua, (const char *)text->bytes, text->count);
}

static void decode_value(parser *parser);

static void begin_table(parser *parser) {
    if (++parser->depth > DEPTH_MAX || !lua_checkstack(parser->lua, 4)) {
        luaL_error(parser->lua, "Found too many nested data structures (%d)", parser->depth);
    }
    parser->at++;
    lua_newtable(parser->lua);
    skip_spaces(parser);
}

// Whether another element follows; else the table has ended.
static int has_more(parser *parser, char closing, const char *expected) {
    skip_spaces(parser);
    char found = parser->at < parser->end ? *parser->at : 0;
    if (found != ',' && found != closing) refuse_here(parser, expected);
    parser->at++;
    return found == ',';
}

static void decode_object(parser *parser) {
    begin_table(parser);
    if (parser->at < parser->end && *parser->at == '}') {
        parser->at++;
    } else {
        do {
            skip_spaces(parser);
            if (parser->at >= parser->end || *parser->at != '"') refuse_here(parser, "object key string");
            decode_string(parser, "object key string");
            skip_spaces(parser);
            if (parser->at >= parser->end || *parser->at != ':') refuse_here(parser, "colon");
            parser->at++;
            decode_value(parser);
            lua_rawset(parser->lua, -3);
        } while (has_more(parser, '}', "comma or object end"));
    }
    parser->depth--;
}

static void decode_array(parser *parser) {
    begin_table(parser);
    if (parser->at < parser->end && *parser->at == ']') {
        parser->at++;
    } else {
        int index = 0;
        do {
            decode_value(parser);
            lua_rawseti(parser->lua, -2, ++index);
        } while (has_more(parser, ']', "comma or array end"));
    }
    parser->depth--;
}

static int take_word(parser *parser, const char *word) {
    size_t count = strlen(word);
    if ((size_t)(parser->end - parser->at) < count || memcmp(parser->at, word, count) != 0) return 0;
    parser->at += count;
    return 1;
}

// As lua-cjson does unless told otherwise, also takes what C calls a number: +1, 0x10, inf.
static void decode_number(parser *parser) {
    char *end;
    lua_pushnumber(parser->lua, strtod(parser->at, &end));
    if (end == parser->at) refuse_token(parser, "value", "invalid number", parser->at);
    parser->at = end;
}

static void decode_value(parser *parser) {
    skip_spaces(parser);
    char first = parser->at < parser->end ? *parser->at : 0;
    if (first == '"') {
        decode_string(parser, "value");
    } else if (first == '{') {
        decode_object(parser);
    } else if (first == '[') {
        decode_array(parser);
    } else if (first == '-' || (first >= '0' && first <= '9')) {
        decode_number(parser);
    } else if (take_word(parser, "true")) {
        lua_pushboolean(parser->lua, 1);
    } else if (take_word(parser, "false")) {
        lua_pushboolean(parser->lua, 0);
    } else if (take_word(parser, "null")) {
        lua_pushlightuserdata(parser->lua, NULL);
    } else if (first == '+' || strncasecmp(parser->at, "inf", 3) == 0 || strncasecmp(parser->at, "nan", 3) == 0) {
        decode_number(parser);
    } else {
        refuse_here(parser, "value");
    }
}

static int json_decode(lua_State *lua) {
    luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
    size_t count;
    const char *text = luaL_checklstring(lua, 1, &count);
    if (count >= 2 && (text[0] == 0 || text[1] == 0)) {
        return luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
    }
    parser parser = {lua, text, text, text + count, 0};
    decode_value(&parser);
    skip_spaces(&parser);
    if (parser.at < parser.end) refuse_here(&parser, "the end");
    return 1;
}

void push_json(lua_State *lua) {
    static const luaL_Reg functions[] = {{"encode", json_encode}, {"decode", json_decode}, {NULL, NULL}};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    lua_pushlightuserdata(lua, NULL);
    lua_setfield(lua, -2, "null");
}
