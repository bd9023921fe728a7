import Client
import Testing

struct AdminFileTests {
    @Test(arguments: [
        ("TRIBE_TOKEN=abc # replaced in May", "abc"), ("export TRIBE_TOKEN=\"abc\"\t#new\r\n", "abc"),
        ("TRIBE_TOKEN=abc\n  # TRIBE_TOKEN=old", "abc"), ("TRIBE_TOKEN=a#c", "a#c"), ("TRIBE_TOKEN= # none", ""),
    ])
    func aBlankAndAHashBeginAComment(text: String, token: String) {
        #expect(AdminFile(text: text)["TRIBE_TOKEN"] == token)
    }
}
