import Reactor
import TestSupport
import Testing

@testable import CacheAPI

struct TrimRuleTests {
    /// Sizes are in MiB, and times in milliseconds.
    enum Step {
        case look(at: MonotonicTime, used: Int, resident: Int, trims: Bool)
        case skip(at: MonotonicTime, used: Int)
        case end(at: MonotonicTime, used: Int, resident: Int)
    }

    private static let grown: [Step] = [
        .look(at: 100, used: 100, resident: 120, trims: false), .look(at: 200, used: 101, resident: 153, trims: true),
    ]

    private static let stories: [String: [Step]] = [
        "the cache's own growth": [
            .look(at: 100, used: 10, resident: 30, trims: false),
            .look(at: 200, used: 900, resident: 951, trims: false),
        ],
        "from the lowest excess": [
            .look(at: 100, used: 10, resident: 90, trims: false), .look(at: 200, used: 70, resident: 90, trims: false),
            .look(at: 300, used: 38, resident: 90, trims: true),
        ],
        "idle": [
            .look(at: 100, used: 10, resident: 30, trims: false), .skip(at: 1_000, used: 10),
            .look(at: 1_100, used: 10, resident: 62, trims: true),
        ],
        "failed readings": [
            .look(at: 100, used: 100, resident: 0, trims: false),
            .look(at: 200, used: 101, resident: 120, trims: false),
        ],
        "one at a time, then a rest": grown + [
            .skip(at: 300, used: 1), .end(at: 400, used: 100, resident: 120),
            .look(at: 2_300, used: 1, resident: 120, trims: false),
            .look(at: 2_400, used: 2, resident: 120, trims: true),
        ],
        "once more when quiet": grown + [
            .end(at: 200, used: 100, resident: 200), .look(at: 10_100, used: 101, resident: 200, trims: false),
            .look(at: 10_200, used: 100, resident: 200, trims: true), .end(at: 10_200, used: 100, resident: 120),
            .look(at: 99_000, used: 100, resident: 120, trims: false),
        ],
    ]

    @Test(arguments: stories.keys.sorted()) func trimsWhenTheExcessHasGrown(story: String) throws {
        var rule = TrimRule()
        for step in try #require(Self.stories[story]) {
            switch step {
            case .look(let now, let used, let resident, let trims):
                let begins = rule.beginsTrim(used: used << 20, budget: 0, now: now) { resident << 20 }
                #expect(begins == trims, "\(step)")
            case .skip(let now, let used):
                var hasRead = false
                let begins = rule.beginsTrim(used: used << 20, budget: 0, now: now) {
                    hasRead = true
                    return 1 << 40
                }
                #expect(!begins && !hasRead, "\(step)")
            case .end(let now, let used, let resident):
                rule.trimEnded(used: used << 20, now: now, resident: resident << 20)
            }
        }
    }

    @Test(arguments: [(1_020, false, false), (1_021, false, true), (500, true, true)])
    func withinItsBudgetAProcessTrimsOnlyForEmptiedStructures(resident: Int, isWanted: Bool, trims: Bool) {
        var rule = TrimRule()
        _ = rule.beginsTrim(used: 10 << 20, budget: 1_000 << 20, now: 100) { 30 << 20 }
        rule.isWanted = isWanted
        let begins = rule.beginsTrim(used: 100 << 20, budget: 1_000 << 20, now: 200) { resident << 20 }
        #expect(begins == trims && !rule.isWanted)
    }
}
