import TestSupport
import Testing

@testable import RedisAPI

struct CallCountTests {
    @Test func callsOfOneCommandAreHandedOverTogetherAndOnce() {
        var calls = CallCount()
        let handed = [3, 3, 5].map { calls.count($0) } + [calls.take(), calls.take()]
        #expect(handed.map { $0.map { [$0.row, Int($0.count)] } } == [nil, nil, [3, 2], [5, 1], nil])
    }
}
