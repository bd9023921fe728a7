import Cluster
import Reactor
import TestSupport
import Testing

@testable import MetricsEngine

struct ErrorGroupWireTests {
    @Test func anErrorOfATimeThatHasNoDateIsRefused() {
        let group = ErrorGroup(kind: "Timeout", route: "", count: 1, first: 0, last: .never, example: "")
        var writer = WireWriter()
        ErrorGroup.write([group], to: &writer)
        let bytes = writer.bytes
        #expect(throws: WireError.invalid) {
            var reader = WireReader(bytes.span)
            _ = try ErrorGroup.read(from: &reader)
        }
    }
}
