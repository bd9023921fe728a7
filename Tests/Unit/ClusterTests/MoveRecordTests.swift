import Cluster
import Reactor
import TestSupport
import Testing

struct MoveRecordTests {
    @discardableResult
    private func update(
        _ record: inout MoveRecord, id: UInt64 = 7, isOpen: Bool = false, hasMoved: Bool = false,
        plan: MovePlan? = nil, isComplete: Bool = true, at now: WallTime = 100
    ) -> MoveStage {
        let news = MoveRecord.News(
            manifestID: id, isGateOpen: isOpen, hasMoved: hasMoved, plan: plan, isComplete: isComplete)
        record.update(with: news, now: now)
        return record.stage
    }

    @Test func aNewNodeTakesNoMissingKeyForAShutGateUntilItHasCaughtUp() {
        var record = MoveRecord(.waiting)
        #expect(update(&record, isComplete: false) == .waiting)
        #expect(update(&record, isOpen: true, isComplete: false) == .waiting)
        #expect(update(&record, isOpen: true, hasMoved: true, isComplete: false) == .moved)
        record = MoveRecord(.waiting)
        #expect(update(&record) == .cache)
    }

    @Test func aNodeClosesAtOnceAndNeverGoesBack() {
        var record = MoveRecord(.cache)
        #expect(update(&record, isOpen: true, isComplete: false) == .closed)
        #expect(update(&record, at: 200) == .closed)
        #expect(update(&record, isOpen: true, hasMoved: true, at: 300) == .moved)
        #expect(update(&record, isOpen: true) == .moved && update(&record) == .moved && record.closedAt == 100)
    }

    @Test func aStageCountsOnlyForItsManifest() {
        var record = MoveRecord(.waiting)
        update(&record, isOpen: true, hasMoved: true)
        #expect(update(&record, id: 8, isComplete: false) == .waiting)
        #expect(update(&record, id: 8) == .cache && record == MoveRecord(.cache))
    }

    private func plan(caches: [Int], emptied: [Int] = [], fixedAt: WallTime = .zero) -> MovePlan {
        var plan = MovePlan()
        plan.caches = CacheSet(oldNumbers: caches)
        plan.emptied = CacheSet(oldNumbers: emptied)
        plan.fixedAt = fixedAt
        return plan
    }

    @Test func aLaterProposalReplacesAnEarlierOneButNotAFixedPlan() {
        var record = MoveRecord(.cache)
        let plans = [plan(caches: [1]), plan(caches: [2]), plan(caches: [1], fixedAt: 5), plan(caches: [3])]
        let kept = plans.map {
            update(&record, isOpen: true, plan: $0)
            return record.plan
        }
        #expect(kept == [plans[0], plans[1], plans[2], plans[2]])
        #expect(MoveRecord(line: record.line) == record && MovePlan(json: plans[2].json) == plans[2])
        #expect(MovePlan(json: Array("15".utf8)) == nil)
    }

    @Test func onlyAFixedPlanSparesACacheAndNotOneThatItEmpties() {
        #expect(DatabaseID.caches.filter(plan(caches: [1, 7]).spares).isEmpty)
        #expect(DatabaseID.caches.filter(plan(caches: [1, 7], emptied: [7], fixedAt: 5).spares).map(\.index) == [1])
    }

    @Test func theFileIsOneLine() {
        var record = MoveRecord(.cache)
        update(&record, isOpen: true)
        #expect(record.line == Array("2 7 100\n".utf8) && MoveRecord(line: record.line) == record)
        for text in ["", "2 7", "4 7 100", "259 7 100", "2 x 100", "2 7 100 1"] {
            #expect(MoveRecord(line: Array(text.utf8)) == nil)
        }
    }
}
