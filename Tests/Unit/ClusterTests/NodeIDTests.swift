import Cluster
import TestSupport
import Testing

struct NodeIDTests {
    @Test func idsKeepTheirTextAndItsOrder() {
        var random = SeededRandom(seed: 3)
        let texts = (0..<300).map { _ in
            let shared = String(repeating: "n", count: Int.random(in: 0..<NodeID.lengthMax - 2, using: &random))
            return shared
                + (0...Int.random(in: 0...2, using: &random)).map { _ in "-09az".randomElement(using: &random)! }
        }
        let ids = texts.map { NodeID($0)! }
        #expect(ids.map(\.text) == texts)
        #expect(ids.sorted().map(\.text) == texts.sorted())
        #expect(Set(ids).count == Set(texts).count)
    }
}
