import Testing

@testable import JobsAPI

struct RetryConditionTests {
    @Test(arguments: [#"{"if":{"state":"ready"}}"#, #"{"\u0069f":{"state":"ready"}}"#, #"{"if":{"state":"#])
    func aConditionIsFoundHoweverItIsSpelled(body: String) { #expect(RetryRequest.hasCondition(Array(body.utf8))) }

    @Test(arguments: ["", "again", #"{"note":"if"}"#, #"{"note":{"if":1}}"#, #"["if"]"#])
    func otherBodiesHaveNone(body: String) { #expect(!RetryRequest.hasCondition(Array(body.utf8))) }
}
