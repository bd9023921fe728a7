// Lua's patterns, written anew for one reason: those of Lua may take longer than the universe has left, and no hook is
// asked meanwhile. Here every few thousand steps look whether the script has to end.
//
// As in Lua 5.1 a pattern ends at its first zero byte, and the errors are the same.
#define _GNU_SOURCE
#include "internal.h"

#include <ctype.h>
#include <string.h>

static const unsigned STEPS_PER_LOOK = 1 << 16;
// Calls of `match` in each other, each up to a kilobyte of the stack.
static const int DEPTH_MAX = 1000;

enum { CAPTURES_MAX = 32, OPEN = -1, POSITION = -2 };

typedef struct {
    lua_State *lua;
    const char *text;
    const char *text_end;
    int depth;
    int capture_count;
    struct {
        const char *start;
        ptrdiff_t length;
    } captures[CAPTURES_MAX];
} matcher;

static const char *match(matcher *matcher, const char *at, const char *pattern);

static void count_step(matcher *matcher) {
    if (++state_of(matcher->lua)->steps % STEPS_PER_LOOK == 0) look_between(matcher->lua);
}

// MARK: - One character

// Where the item that begins here ends: a letter, a class, or a set.
static const char *end_of_item(matcher *matcher, const char *item) {
    char first = *item++;
    if (first == '%') {
        if (*item == 0) luaL_error(matcher->lua, "malformed pattern (ends with '%%')");
        return item + 1;
    }
    if (first != '[') return item;
    if (*item == '^') item++;
    do {
        if (*item == 0) luaL_error(matcher->lua, "malformed pattern (missing ']')");
        if (*item++ == '%' && *item != 0) item++;
    } while (*item != ']');
    return item + 1;
}

static int is_of_class(int letter, int class) {
    int is_member;
    switch (tolower(class)) {
    case 'a': is_member = isalpha(letter); break;
    case 'c': is_member = iscntrl(letter); break;
    case 'd': is_member = isdigit(letter); break;
    case 'l': is_member = islower(letter); break;
    case 'p': is_member = ispunct(letter); break;
    case 's': is_member = isspace(letter); break;
    case 'u': is_member = isupper(letter); break;
    case 'w': is_member = isalnum(letter); break;
    case 'x': is_member = isxdigit(letter); break;
    case 'z': is_member = letter == 0; break;
    default: return class == letter;
    }
    return isupper(class) ? !is_member : is_member != 0;
}

// `set` stands at the bracket that opens it, `end` behind the one that closes it.
static int is_in_set(int letter, const char *set, const char *end) {
    int is_negated = set[1] == '^';
    const char *at = set + 1 + is_negated;
    for (end--; at < end; at++) {
        if (*at == '%') {
            at++;
            if (is_of_class(letter, (unsigned char)*at)) return !is_negated;
        } else if (at[1] == '-' && at + 2 < end) {
            if ((unsigned char)at[0] <= letter && letter <= (unsigned char)at[2]) return !is_negated;
            at += 2;
        } else if ((unsigned char)*at == letter) {
            return !is_negated;
        }
    }
    return is_negated;
}

static int matches_one(matcher *matcher, const char *at, const char *item, const char *item_end) {
    count_step(matcher);
    if (at >= matcher->text_end) return 0;
    int letter = (unsigned char)*at;
    switch (*item) {
    case '.': return 1;
    case '%': return is_of_class(letter, (unsigned char)item[1]);
    case '[': return is_in_set(letter, item, item_end);
    default: return (unsigned char)*item == letter;
    }
}

// MARK: - Repetitions

static const char *match_most(matcher *matcher, const char *at, const char *item, const char *item_end) {
    ptrdiff_t count = 0;
    while (matches_one(matcher, at + count, item, item_end)) count++;
    for (; count >= 0; count--) {
        const char *end = match(matcher, at + count, item_end + 1);
        if (end != NULL) return end;
    }
    return NULL;
}

static const char *match_fewest(matcher *matcher, const char *at, const char *item, const char *item_end) {
    for (;;) {
        const char *end = match(matcher, at, item_end + 1);
        if (end != NULL) return end;
        if (!matches_one(matcher, at, item, item_end)) return NULL;
        at++;
    }
}

// MARK: - Captures

static const char *open_capture(matcher *matcher, const char *at, const char *pattern, int kind) {
    if (matcher->capture_count >= CAPTURES_MAX) luaL_error(matcher->lua, "too many captures");
    matcher->captures[matcher->capture_count].start = at;
    matcher->captures[matcher->capture_count++].length = kind;
    const char *end = match(matcher, at, pattern);
    if (end == NULL) matcher->capture_count--;
    return end;
}

static const char *close_capture(matcher *matcher, const char *at, const char *pattern) {
    int index = matcher->capture_count - 1;
    while (index >= 0 && matcher->captures[index].length != OPEN) index--;
    if (index < 0) luaL_error(matcher->lua, "invalid pattern capture");
    matcher->captures[index].length = at - matcher->captures[index].start;
    const char *end = match(matcher, at, pattern);
    if (end == NULL) matcher->captures[index].length = OPEN;
    return end;
}

// Behind what the capture `digit` holds if that stands here once more.
static const char *match_again(matcher *matcher, const char *at, char digit) {
    int index = digit - '1';
    if (index < 0 || index >= matcher->capture_count || matcher->captures[index].length == OPEN) {
        luaL_error(matcher->lua, "invalid capture index");
    }
    // A position has no text, and never matches.
    size_t length = (size_t)matcher->captures[index].length;
    if ((size_t)(matcher->text_end - at) < length) return NULL;
    return memcmp(matcher->captures[index].start, at, length) == 0 ? at + length : NULL;
}

// MARK: - Patterns

// `%bxy`: `pair` stands at the x.
static const char *match_balanced(matcher *matcher, const char *at, const char *pair) {
    if (pair[0] == 0 || pair[1] == 0) luaL_error(matcher->lua, "unbalanced pattern");
    if (at >= matcher->text_end || *at != pair[0]) return NULL;
    int depth = 1;
    while (++at < matcher->text_end) {
        count_step(matcher);
        if (*at == pair[1]) {
            if (--depth == 0) return at + 1;
        } else if (*at == pair[0]) {
            depth++;
        }
    }
    return NULL;
}

static int is_frontier(matcher *matcher, const char *at, const char *set, const char *end) {
    int before = at == matcher->text ? 0 : (unsigned char)at[-1];
    int here = at == matcher->text_end ? 0 : (unsigned char)*at;
    return !is_in_set(before, set, end) && is_in_set(here, set, end);
}

// Matches a `%` item that is not a character class, and advances past the match. Returns 0 if it does not match, and -1
// if the item is a class.
static int match_special(matcher *matcher, const char **at, const char **pattern) {
    const char *rest = *pattern + 2;
    switch ((*pattern)[1]) {
    case 'b':
        *at = match_balanced(matcher, *at, rest);
        *pattern = rest + 2;
        return *at != NULL;
    case 'f': {
        if (*rest != '[') luaL_error(matcher->lua, "missing '[' after '%%f' in pattern");
        const char *end = end_of_item(matcher, rest);
        *pattern = end;
        return is_frontier(matcher, *at, rest, end);
    }
    default:
        if (!isdigit((unsigned char)(*pattern)[1])) return -1;
        *at = match_again(matcher, *at, (*pattern)[1]);
        *pattern = rest;
        return *at != NULL;
    }
}

// The end of what matches from `at` on; NULL: nothing does.
static const char *match_here(matcher *matcher, const char *at, const char *pattern) {
    while (*pattern != 0) {
        if (*pattern == '(') {
            int is_position = pattern[1] == ')';
            return open_capture(matcher, at, pattern + 1 + is_position, is_position ? POSITION : OPEN);
        }
        if (*pattern == ')') return close_capture(matcher, at, pattern + 1);
        if (*pattern == '$' && pattern[1] == 0) return at == matcher->text_end ? at : NULL;
        if (*pattern == '%') {
            int has_matched = match_special(matcher, &at, &pattern);
            if (has_matched == 0) return NULL;
            if (has_matched == 1) continue;
        }
        const char *end = end_of_item(matcher, pattern);
        if (*end == '*') return match_most(matcher, at, pattern, end);
        if (*end == '-') return match_fewest(matcher, at, pattern, end);
        int has_matched = matches_one(matcher, at, pattern, end);
        if (*end == '+') return has_matched ? match_most(matcher, at + 1, pattern, end) : NULL;
        if (*end == '?') {
            const char *rest = has_matched ? match(matcher, at + 1, end + 1) : NULL;
            if (rest != NULL) return rest;
            pattern = end + 1;
        } else {
            if (!has_matched) return NULL;
            at++;
            pattern = end;
        }
    }
    return at;
}

static const char *match(matcher *matcher, const char *at, const char *pattern) {
    count_step(matcher);
    if (++matcher->depth > DEPTH_MAX) luaL_error(matcher->lua, "pattern too complex");
    const char *end = match_here(matcher, at, pattern);
    matcher->depth--;
    return end;
}

static const char *begin_match(matcher *matcher, const char *at, const char *pattern) {
    matcher->capture_count = matcher->depth = 0;
    return match(matcher, at, pattern);
}

// MARK: - Results

// The capture with this index; of a pattern without any the first is all that has matched.
static void push_capture(matcher *matcher, int index, const char *start, const char *end) {
    if (index >= matcher->capture_count) {
        if (index != 0) luaL_error(matcher->lua, "invalid capture index");
        lua_pushlstring(matcher->lua, start, (size_t)(end - start));
        return;
    }
    ptrdiff_t length = matcher->captures[index].length;
    if (length == OPEN) luaL_error(matcher->lua, "unfinished capture");
    if (length == POSITION) {
        lua_pushinteger(matcher->lua, matcher->captures[index].start - matcher->text + 1);
    } else {
        lua_pushlstring(matcher->lua, matcher->captures[index].start, (size_t)length);
    }
}

static int push_captures(matcher *matcher, const char *start, const char *end) {
    int count = matcher->capture_count == 0 && start != NULL ? 1 : matcher->capture_count;
    luaL_checkstack(matcher->lua, count, "too many captures");
    for (int index = 0; index < count; index++) push_capture(matcher, index, start, end);
    return count;
}

// MARK: - Functions

static int find_plain(lua_State *lua, const char *text, size_t from, size_t count, const char *part, size_t length) {
    const char *found = length == 0 ? text + from : memmem(text + from, count - from, part, length);
    if (found == NULL) {
        lua_pushnil(lua);
        return 1;
    }
    lua_pushinteger(lua, found - text + 1);
    lua_pushinteger(lua, found - text + (ptrdiff_t)length);
    return 2;
}

static int find_or_match(lua_State *lua, int is_find) {
    size_t count, length;
    const char *text = luaL_checklstring(lua, 1, &count);
    const char *pattern = luaL_checklstring(lua, 2, &length);
    ptrdiff_t from = luaL_optinteger(lua, 3, 1);
    if (from < 0) from += (ptrdiff_t)count + 1;
    from = from < 1 ? 0 : from - 1;
    if (from > (ptrdiff_t)count) from = (ptrdiff_t)count;
    if (is_find && (lua_toboolean(lua, 4) || strpbrk(pattern, "^$*+?.([%-") == NULL)) {
        return find_plain(lua, text, (size_t)from, count, pattern, length);
    }
    matcher matcher = {.lua = lua, .text = text, .text_end = text + count};
    int is_anchored = *pattern == '^';
    const char *at = text + from;
    do {
        const char *end = begin_match(&matcher, at, pattern + is_anchored);
        if (end == NULL) continue;
        if (!is_find) return push_captures(&matcher, at, end);
        lua_pushinteger(lua, at - text + 1);
        lua_pushinteger(lua, end - text);
        return push_captures(&matcher, NULL, NULL) + 2;
    } while (at++ < matcher.text_end && !is_anchored);
    lua_pushnil(lua);
    return 1;
}

static int string_find(lua_State *lua) { return find_or_match(lua, 1); }

static int string_match(lua_State *lua) { return find_or_match(lua, 0); }

// Upvalues: the text, the pattern, and where to go on.
static int next_match(lua_State *lua) {
    size_t count;
    const char *text = lua_tolstring(lua, lua_upvalueindex(1), &count);
    const char *pattern = lua_tostring(lua, lua_upvalueindex(2));
    matcher matcher = {.lua = lua, .text = text, .text_end = text + count};
    for (const char *at = text + lua_tointeger(lua, lua_upvalueindex(3)); at <= matcher.text_end; at++) {
        const char *end = begin_match(&matcher, at, pattern);
        if (end == NULL) continue;
        lua_pushinteger(lua, end - text + (end == at));
        lua_replace(lua, lua_upvalueindex(3));
        return push_captures(&matcher, at, end);
    }
    return 0;
}

static int string_gmatch(lua_State *lua) {
    luaL_checkstring(lua, 1);
    luaL_checkstring(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

// Appends what a replacement text makes of a match.
static void add_text(matcher *matcher, luaL_Buffer *result, const char *start, const char *end) {
    size_t count;
    const char *text = lua_tolstring(matcher->lua, 3, &count);
    for (size_t index = 0; index < count; index++) {
        if (text[index] != '%') {
            luaL_addchar(result, text[index]);
            continue;
        }
        // Behind the last letter stands a zero.
        char digit = text[++index];
        if (!isdigit((unsigned char)digit)) {
            luaL_addchar(result, digit);
        } else if (digit == '0') {
            luaL_addlstring(result, start, (size_t)(end - start));
        } else {
            push_capture(matcher, digit - '1', start, end);
            luaL_addvalue(result);
        }
    }
}

static void add_replacement(matcher *matcher, luaL_Buffer *result, const char *start, const char *end) {
    lua_State *lua = matcher->lua;
    if (lua_isstring(lua, 3)) return add_text(matcher, result, start, end);
    if (lua_istable(lua, 3)) {
        push_capture(matcher, 0, start, end);
        lua_gettable(lua, 3);
    } else {
        lua_pushvalue(lua, 3);
        lua_call(lua, push_captures(matcher, start, end), 1);
    }
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        lua_pushlstring(lua, start, (size_t)(end - start));
    } else if (!lua_isstring(lua, -1)) {
        luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    }
    luaL_addvalue(result);
}

static int string_gsub(lua_State *lua) {
    size_t count;
    const char *text = luaL_checklstring(lua, 1, &count);
    const char *pattern = luaL_checkstring(lua, 2);
    int type = lua_type(lua, 3);
    luaL_argcheck(
        lua, type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION || type == LUA_TTABLE, 3,
        "string/function/table expected");
    ptrdiff_t most = luaL_optinteger(lua, 4, (lua_Integer)count + 1), done = 0;
    int is_anchored = *pattern == '^';
    matcher matcher = {.lua = lua, .text = text, .text_end = text + count};
    const char *at = text;
    luaL_Buffer result;
    luaL_buffinit(lua, &result);
    while (done < most) {
        const char *end = begin_match(&matcher, at, pattern + is_anchored);
        if (end != NULL) {
            done++;
            add_replacement(&matcher, &result, at, end);
        }
        if (end != NULL && end > at) {
            at = end;
        } else if (at < matcher.text_end) {
            luaL_addchar(&result, *at++);
        } else {
            break;
        }
        if (is_anchored) break;
    }
    luaL_addlstring(&result, at, (size_t)(matcher.text_end - at));
    luaL_pushresult(&result);
    lua_pushinteger(lua, done);
    return 2;
}

void replace_pattern_functions(lua_State *lua) {
    static const luaL_Reg functions[] = {
        {"find", string_find}, {"match", string_match}, {"gmatch", string_gmatch}, {"gsub", string_gsub}, {NULL, NULL},
    };
    luaL_register(lua, NULL, functions);
}
