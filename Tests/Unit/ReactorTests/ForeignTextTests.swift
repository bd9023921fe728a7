import Reactor
import Testing

struct ForeignTextTests {
    @Test(arguments: [
        ("pg_dump postgres://shop:secret@db:5432/shop failed", "pg_dump postgres://shop:***@db:5432/shop failed"),
        ("redis://:a@one redis://:b@two", "redis://:***@one redis://:***@two"),
        ("smtp://ann@shop.test:p@ss@mail/x@y", "smtp://ann@shop.test:***@mail/x@y"),
        (#"{"password":"x y","user":"ann"}"#, #"{"password":"***","user":"ann"}"#),
        (#"{\"token\": \"x\"}"#, #"{\"token\": \"***\"}"#), ("{ password: 'x' }", "{ password: '***' }"),
        ("password = x y", "password = *** y"), ("'secret' => 'x'", "'secret' => '***'"),
        ("Uid=ann;Pwd=x;", "Uid=ann;Pwd=***;"), ("sent Bearer a.b-c twice", "sent Bearer *** twice"),
        ("mysql://root:a/b#c@db", "mysql://root:***@db"),
        ("\u{1B}[1;31mred\u{1B}[0m\r\nnext\u{2028}line\u{7}\u{9B}\u{202E}\u{1B}[", "red next line"),
        ("db://a:\u{1B}[1mb\u{1B}[0m@c", "db://a:***@c"),
        ("GET /v1?api_key=sk_1&page=2&accessToken=a.b=: 401", "GET /v1?api_key=***&page=2&accessToken=*** 401"),
        ("PGPASSWORD='a b' psql; Server=x;Password=it's;Port=1", "PGPASSWORD='***' psql; Server=x;Password=***;Port=1"),
        (#"{"url":"db://u:p@h?secret=é"} token="cut of"#, #"{"url":"db://u:***@h?secret=***"} token="***"#),
    ])
    func secretsAndControlsAreRemoved(text: String, line: String) { #expect(ForeignText.line(text) == line) }

    @Test(arguments: [
        (#"key='C:\keys\' password='a' token='Yg==' x"#, "key='***' token='***' x"),
        (#"{"error":"password=\"a b\" failed"}"#, #"{"error":"password=\"***\" failed"}"#),
        (#"password='it\'s so' x"#, "password='***' x"), ("key=\u{1B}[1ma db://a:\u{1B}[1mb@c", "key=*** db://a:***@c"),
    ])
    func escapesAndColoursDoNotEndASecret(text: String, safe: String) {
        #expect(ForeignText.withoutSecrets(text) == safe)
    }

    @Test(arguments: [
        "https://shop.test:8443/@ann", "http://[::1]:80/@ann", "ssh://git@host:22/x", "http://host/a:b@c", "://",
        "://:",
        "http://host:80 wrote to ann@shop.test", "Grüße 👩‍👩‍👧", "Key (email)=(a) exists", "key= token=", "keys=3", "=",
        "token=***", "Unexpected token: <", "no Bearer token given",
    ])
    func otherTextStays(text: String) { #expect(ForeignText.line(text) == text) }
}
