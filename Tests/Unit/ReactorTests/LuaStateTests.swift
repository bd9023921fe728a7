import Reactor
import Testing

/// Scripts of the Redis protocol, without Redis.
struct LuaStateTests {
    /// Remembers what scripts call, and answers what a test says.
    private final class Host: LuaHost {
        var calls: [[String]] = []
        var answer = LuaValue.null
        /// After so many looks the script has to end.
        var looksLeft = Int.max

        func call(_ call: LuaCall, answer writer: LuaAnswer) {
            calls.append((0..<call.words.count).map { String(decoding: [UInt8](span: call.words[$0]), as: UTF8.self) })
            write(answer, to: writer)
        }

        private func write(_ value: LuaValue, to writer: LuaAnswer) {
            switch value {
            case .null: writer.null()
            case .integer(let number): writer.integer(number)
            case .string(let text): writer.string(text.span)
            case .status(let text): writer.status(text.span)
            case .error(let text): writer.error(text.span)
            case .array(let items):
                writer.array(items.count)
                for item in items { write(item, to: writer) }
            case .double, .map, .set: Issue.record("scripts get replies in the shapes of RESP2")
            }
        }

        var mustEnd: Bool {
            looksLeft -= 1
            return looksLeft < 0
        }

        func log(level: Int, _ text: String) { calls.append(["log", "\(level)", text]) }
    }

    private let host = Host()
    private let state: LuaState

    init() throws { state = try #require(LuaState(host: host, bytesMax: 16 << 20)) }

    private func run(_ text: String, _ words: [String] = [], keys: Int = 0) -> LuaState.Ending {
        var list = ArgumentList()
        for word in words { list.append(word.utf8.span) }
        let name = SHA1Digest(of: text.utf8.span).hex
        return state.run(
            text.utf8.span, name: name.span, list.arguments, at: ScriptWords(keys: 0..<keys, of: list.arguments))
    }

    private func error(_ text: String) -> String {
        guard case .value(.error(let error)) = run(text) else { return "no error" }
        return String(decoding: error, as: UTF8.self)
    }

    private func string(_ text: String) -> LuaState.Ending { .value(.string(Array(text.utf8))) }

    @Test func valuesBecomeRepliesAsInRedis() {
        #expect(run("return 3.99") == .value(.integer(3)))
        #expect(run("return -3.99") == .value(.integer(-3)))
        #expect(run("return true") == .value(.integer(1)))
        #expect(run("return false") == .value(.null))
        #expect(run("return") == .value(.null))
        #expect(run("return {1, 'two', nil, 4}") == .value(.array([.integer(1), .string(Array("two".utf8))])))
        #expect(run("return {ok = 'fine'}") == .value(.status(Array("fine".utf8))))
        #expect(run("return {err = 'MY two\\nlines\\n'}") == .value(.error(Array("MY two lines".utf8))))
        #expect(run("return {double = 0.5}") == .value(.double(0.5)))
        #expect(run("return redis.error_reply('MY fault')") == .value(.error(Array("MY fault".utf8))))
        #expect(run("return redis.error_reply('fault')") == .value(.error(Array("ERR fault".utf8))))
    }

    @Test func keysAndArgumentsAreApart() {
        #expect(run("return KEYS[2] .. #KEYS .. ARGV[1] .. #ARGV", ["a", "b", "c"], keys: 2) == string("b2c1"))
    }

    @Test func numbersHave17DigitsForCommandsAnd14AsText() {
        #expect(run("redis.call('x', 1/3, 2^53, 1e20, -0.5) return tostring(1/3)") == string("0.33333333333333"))
        #expect(host.calls == [["x", "0.33333333333333331", "9007199254740992", "1e+20", "-0.5"]])
        _ = run("local zero = 0 redis.call('x', zero, -zero, -7, 1 - 2^53, 1/0)")
        #expect(host.calls[1] == ["x", "0", "-0", "-7", "-9007199254740991", "inf"])
    }

    @Test func anErrorOfACommandEndsTheScriptUnlessItIsCaught() {
        host.answer = .error(Array("WRONGTYPE no".utf8))
        let text = "return redis.call('x')"
        let name = String(decoding: SHA1Digest(of: text.utf8.span).hex, as: UTF8.self)
        #expect(error(text) == "WRONGTYPE no script: \(name), on @user_script:1.")
        #expect(run("return redis.pcall('x').err") == string("WRONGTYPE no"))
        #expect(run("local ok, err = pcall(redis.call, 'x') return err") == string("WRONGTYPE no"))
    }

    @Test func anEndlessScriptEndsWhateverItCatches() {
        for text in [
            "while true do end", "while true do pcall(function() while true do end end) end",
            "local c = coroutine.wrap(function() while true do pcall(function() while true do end end) end end) "
                + "while true do pcall(c) end",
            "return string.find(string.rep('a', 40), string.rep('a?', 40) .. string.rep('a', 40) .. 'b')",
        ] {
            host.looksLeft = 3
            #expect(run(text) == .interrupted, "\(text)")
        }
        host.looksLeft = .max
        #expect(run("return 1") == .value(.integer(1)))
    }

    @Test func aScriptThatAllocatesForEverRunsOutOfItsOwnMemory() {
        for text in [
            "local t = {} while true do t[#t + 1] = {} end", "local s = 'x' while true do s = s .. s end",
            "return {string.rep('x', 9e6), string.rep('y', 9e6)}",
        ] {
            #expect(run(text) == .outOfMemory, "\(text)")
        }
        #expect(run("return 1") == .value(.integer(1)))
        #expect(error("return string.rep('x', 2^40)").contains("resulting string too large"))
        #expect(run("return string.rep('', 2^31)") == string(""))
    }

    /// Each has let scripts out of Redis, or into those of others.
    @Test(arguments: [
        "return package", "return io", "return debug", "return require('x')", "return newproxy(true)",
        "return os.execute('true')", "return os.getenv('HOME')", "return os.exit()", "os.clock = 1",
        "return getfenv(0)", "return setfenv(1, {})", "return string.dump(function() end)", "return dofile('/x')",
        "return loadfile('/x')", "return print(1)", "x = 1", "redis = 1", "redis.call = 1", "string.rep = 1",
        "getmetatable('').__index = 1", "setmetatable(_G, {})", "setmetatable(redis, {})",
        "return unpack({}, 0, 2^31 - 1)", "return unpack({}, -2^31, 2^31 - 1)", "return unpack({}, 1, 1e9)",
        "return string.find(string.rep('a', 1e5), string.rep('a?', 1e5))",
        "local a = {} a[1] = a return cjson.encode(a)",
        "return cjson.decode(string.rep('[', 1e5))",
    ])
    func dangerousScriptsFailWithAnError(text: String) {
        #expect(error(text).hasPrefix("ERR user_script:1: "), "\(text): \(run(text))")
    }

    @Test func bytecodeIsNotLoaded() {
        #expect(run("local f, e = loadstring('\\27Lua') return e") == string("attempt to load a binary chunk"))
        #expect(run("return loadstring('return 1 + 1')()") == .value(.integer(2)))
        #expect(run("return loadstring('return KEYS[1]', 'name')()", ["k"], keys: 1) == string("k"))
        #expect(run("local f = loadstring('y = 1') return select(2, pcall(f))").isString(containing: "readonly"))
    }

    @Test func aStateTellsWhenAScriptHasLeftSomethingBehind() {
        #expect(run("local t = {} t.x = 1 return 1") == .value(.integer(1)))
        #expect(!state.isStained)
        #expect(run("rawset(redis, 'call', 1) return 1") == .value(.integer(1)))
        #expect(state.isStained)
    }

    @Test(arguments: ["table.insert(math, 1)", "rawset(_G, 'x', 1)", "error(redis)", "error(_G)"])
    func everyRawWriteToAProxyIsNoticed(text: String) {
        _ = run(text)
        #expect(state.isStained)
    }

    @Test func aTextThatIsNoLuaIsAnErrorOfTheParser() {
        #expect(
            error("return 1 1")
                == "ERR Error compiling script (new function): user_script:1: '<eof>' expected near '1'")
        #expect(state.compile("return 1".utf8.span, name: "a".utf8.span) == .value(.null))
    }

    @Test func patternsAreThoseOfLua() {
        #expect(run("return {string.find('key = value', '(%w+)%s*=%s*(%w+)')}").text == "1 11 key value")
        #expect(run("return {('a,b,,c'):gsub(',(.?)', '<%1>')}").text == "a<b><,>c 2")
        #expect(
            run("local r = {} for a, b in ('x1y2'):gmatch('(%a)(%d)') do r[#r + 1] = b .. a end return r").text
                == "1x 2y")
        #expect(
            run("return {('f(a(b)c) d'):match('%b()'), ('THE (quick) fox'):find('%f[%a]%a+%f[%A]', 5)}").text
                == "(a(b)c) 6 10")
        #expect(
            run("return {('a.b'):find('.', 1, true), ('aXb'):match('^(%l)()'), ('abab'):match('(ab)%1')}").text
                == "2 a ab")
        #expect(error("return ('a'):find('[a')").contains("malformed pattern (missing ']')"))
    }

    @Test func jsonIsThatOfRedis() {
        let encoded = run("return cjson.encode({1, 2.5, 'a/\"\\n', true, cjson.null})")
        #expect(encoded == string(#"[1,2.5,"a\/\"\n",true,null]"#))
        #expect(run("return cjson.encode({})") == string("{}"))
        #expect(run("return cjson.encode({a = {b = 1}})") == string(#"{"a":{"b":1}}"#))
        #expect(run(#"return cjson.decode('{"a":[1,{"b":"\\u00e9\\ud83d\\ude00"}]}').a[2].b"#) == string("é😀"))
        #expect(run("return cjson.decode('null') == cjson.null") == .value(.integer(1)))
        #expect(error("return cjson.decode('[1')").contains("comma or array end but found T_END at character 3"))
        #expect(error("return cjson.encode({[1] = 1, [100] = 1})").contains("excessively sparse array"))
        #expect(error("return cjson.encode(1/0)").contains("must not be NaN or Inf"))
    }

    @Test func theHostHashesAndLogs() {
        #expect(run("return redis.sha1hex('')") == string("da39a3ee5e6b4b0d3255bfef95601890afd80709"))
        #expect(run("redis.log(redis.LOG_WARNING, 'a', 1)") == .value(.null))
        #expect(host.calls == [["log", "3", "a 1"]])
    }
}

extension LuaState.Ending {
    /// The parts of an array, with spaces between them.
    fileprivate var text: String {
        guard case .value(.array(let items)) = self else { return "no array" }
        let parts = items.map { item in
            switch item {
            case .string(let text): String(decoding: text, as: UTF8.self)
            case .integer(let number): "\(number)"
            default: "another value"
            }
        }
        return parts.joined(separator: " ")
    }

    fileprivate func isString(containing part: String) -> Bool {
        guard case .value(.string(let text)) = self else { return false }
        return String(decoding: text, as: UTF8.self).contains(part)
    }
}
