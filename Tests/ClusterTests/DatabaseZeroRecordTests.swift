import Cluster
import Reactor
import TestSupport
import Testing

struct DatabaseZeroRecordTests {
    @discardableResult
    private func update(
        _ record: inout DatabaseZeroRecord, id: UInt64 = 7, isOpen: Bool = false, hasMoved: Bool = false,
        isComplete: Bool = true, at now: WallTime = 100
    ) -> DatabaseZeroStage {
        let news = DatabaseZeroRecord.News(
            manifestID: id, isGateOpen: isOpen, hasMoved: hasMoved, isComplete: isComplete)
        record.update(with: news, now: now)
        return record.stage
    }

    @Test func aNewNodeTakesNoMissingKeyForAShutGateUntilItHasCaughtUp() {
        var record = DatabaseZeroRecord(.waiting)
        #expect(update(&record, isComplete: false) == .waiting)
        #expect(update(&record, isOpen: true, isComplete: false) == .waiting)
        #expect(update(&record, isOpen: true, hasMoved: true, isComplete: false) == .moved)
        record = DatabaseZeroRecord(.waiting)
        #expect(update(&record) == .cache)
    }

    @Test func aNodeClosesAtOnceAndNeverGoesBack() {
        var record = DatabaseZeroRecord(.cache)
        #expect(update(&record, isOpen: true, isComplete: false) == .closed)
        #expect(update(&record, at: 200) == .closed)
        #expect(update(&record, isOpen: true, hasMoved: true, at: 300) == .moved)
        #expect(update(&record, isOpen: true) == .moved && update(&record) == .moved && record.closedAt == 100)
    }

    @Test func aStageCountsOnlyForItsManifest() {
        var record = DatabaseZeroRecord(.waiting)
        update(&record, isOpen: true, hasMoved: true)
        #expect(update(&record, id: 8, isComplete: false) == .waiting)
        #expect(update(&record, id: 8) == .cache && record == DatabaseZeroRecord(.cache))
    }

    @Test func theFileIsOneLine() {
        var record = DatabaseZeroRecord(.cache)
        update(&record, isOpen: true)
        #expect(record.line == Array("2 7 100\n".utf8) && DatabaseZeroRecord(line: record.line) == record)
        for text in ["", "2 7", "4 7 100", "259 7 100", "2 x 100", "2 7 100 1"] {
            #expect(DatabaseZeroRecord(line: Array(text.utf8)) == nil)
        }
    }
}
