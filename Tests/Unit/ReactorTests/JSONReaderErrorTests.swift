import Reactor
import Testing

private func makeError(of text: String, limits: JSONLimits = JSONLimits()) -> JSONError? {
    do throws(JSONError) {
        _ = try JSONDocument(Array(text.utf8), limits: limits)
        return nil
    } catch {
        return error
    }
}

@Test(arguments: ["[", "{\"a\":", "[{\"a\":", "[1,["])
func tenMegabytesOfOpeningBracketsAreTooDeep(_ opening: String) throws {
    let bytes = Array(String(repeating: opening, count: 10_000_000 / opening.utf8.count).utf8)
    let failure = try #require(throws: JSONError.self) { try JSONDocument(bytes) }
    #expect(failure.code == .tooDeep)
    #expect(failure.message == "arrays and objects are nested more than 64 deep")
    #expect(failure.offset < 65 * opening.utf8.count)
}

@Test func noDepthOverflowsTheStack() throws {
    let depth = 500_000
    let limits = JSONLimits(depthMax: .max)
    let bytes = Array(repeating: UInt8(ascii: "["), count: depth)
    let failure = try #require(throws: JSONError.self) { try JSONDocument(bytes, limits: limits) }
    #expect(failure.offset == depth)
    let balanced = try JSONDocument(bytes + Array(repeating: UInt8(ascii: "]"), count: depth), limits: limits)
    #expect(balanced.root.span.count == 2 * depth)
}

@Test func theDepthLimitCountsArraysAndObjects() {
    let limits = JSONLimits(depthMax: 3)
    #expect(makeError(of: #"[{"a":[1]}]"#, limits: limits) == nil)
    #expect(makeError(of: #"[{"a":[[1]]}]"#, limits: limits)?.pointer == "/0/a/0")
    #expect(makeError(of: "1", limits: JSONLimits(depthMax: 0)) == nil)
    #expect(makeError(of: "[]", limits: JSONLimits(depthMax: 0))?.code == .tooDeep)
}

@Test func theNodeLimitCountsValuesAndNames() {
    let limits = JSONLimits(nodesMax: 5)
    #expect(makeError(of: "[1,2,3,4]", limits: limits) == nil)
    #expect(makeError(of: #"{"a":1,"b":2}"#, limits: limits) == nil)
    let refused = makeError(of: #"{"a":1,"b":[2]}"#, limits: limits)
    #expect(refused?.code == .tooManyValues)
    #expect(refused?.message == "the document has more than 5 values and field names")
    #expect(refused?.pointer == "/b/0")
}

@Test func theByteLimitIsInclusive() {
    let limits = JSONLimits(bytesMax: 4)
    #expect(makeError(of: "1234", limits: limits) == nil)
    let refused = makeError(of: "12345", limits: limits)
    #expect(refused?.code == .tooLong)
    #expect(refused?.description == "line 1, column 1: the document is longer than 4 bytes")
}

@Test func anErrorKeepsOffsetLineColumnAndPointerApart() {
    let text = "{\r\n  \"größe\": [\n    \"日本\", 1 2\n  ]\n}"
    let failure = makeError(of: text)
    #expect(failure?.offset == 34)
    #expect(failure?.line == 3)
    #expect(failure?.column == 13)
    #expect(failure?.pointer == "/größe")
    #expect(failure?.code == .syntax)
}

@Test func theFirstRepeatedNameIsTheErrorInAnObjectOfAnySize() {
    for count in [2, 3, 8, 9, 10, 300] {
        for repeated in [1, count / 2, count - 1] where repeated > 0 {
            var names = (0..<count).map { "name \($0)" }
            names[repeated] = "name 0"
            let text = "{" + names.map { "\"\($0)\":{\"name 0\":[]}" }.joined(separator: ",") + "}"
            let failure = makeError(of: text)
            #expect(failure?.code == .duplicateMember)
            #expect(failure?.pointer == "/name 0")
            let before = text.utf8.prefix(failure?.offset ?? 0).count { $0 == UInt8(ascii: ":") }
            #expect(before == 2 * repeated, "\(count) names, number \(repeated) repeats the first")
        }
    }
}

@Test func namesOfOnePrefixAreStillToldApart() {
    let names = (0..<200).map { "\"a common prefix \($0)\":0" }
    #expect(makeError(of: "{" + names.joined(separator: ",") + "}") == nil)
    let failure = makeError(of: "{" + (names + [names[77]]).joined(separator: ",") + "}")
    #expect(failure?.pointer == "/a common prefix 77")
}

@Test func aPointerThatIsTooLongEndsAtAnEnclosingValue() {
    let long = String(repeating: "n", count: 300)
    #expect(makeError(of: "{\"a\":{\"\(long)\":{\"\(long)\":tru}}}")?.pointer == "/a/\(long)")
    let huge = String(repeating: "n", count: 10_000)
    #expect(makeError(of: "{\"a\":{\"\(huge)\":{\"b\":tru}}}")?.pointer == "/a")
}

@Test func aReaderServesOnAfterAFault() throws {
    var reader = JSONReader()
    for text in ["[[[", #"{"a":{"b":1"#, #"{"a":1,"a":2}"#] {
        let bytes = Array(text.utf8)
        #expect(throws: JSONError.self) { _ = try reader.read(bytes.span).kind }
        let good = Array("[1,[2]]".utf8)
        let value = try reader.read(good.span)
        #expect(value.elements?.count == 2)
    }
}

@Test func aDescriptionShowsControlCharactersAsEscapes() {
    let failure = makeError(of: "{\"a\\u001bb\\n\u{9B}é\\\"\":x}")
    #expect(failure?.pointer == "/a\u{1B}b\n\u{9B}é\"")
    #expect(failure?.description.contains(#"(/a\u{1B}b\n\u{009B}é")"#) == true)
}

@Test func beyondTheMostErrorsNothingIsThoughtOfToSay() throws {
    let document = try JSONDocument(Array("[]".utf8))
    let errors = JSONErrors()
    var said = 0
    func say() -> String {
        said += 1
        return "wrong"
    }
    for _ in 0..<(2 * JSONErrors.countMax) { errors.add(.invalidValue, at: document.root, hint: say(), say()) }
    #expect(said == 2 * JSONErrors.countMax && errors.omitted == JSONErrors.countMax)
}
