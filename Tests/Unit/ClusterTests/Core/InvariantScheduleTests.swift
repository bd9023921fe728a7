import Cluster
import Testing

struct InvariantScheduleTests {
    @Test(arguments: [true, false]) func everyThousandthStepIsCheckedIfTheScheduleIsOn(isOn: Bool) {
        var schedule = InvariantSchedule(isOn: isOn)
        let checked = (1...3_500).filter { _ in schedule.countStep() }
        #expect(checked == (isOn ? [1_000, 2_000, 3_000] : []))
    }

    @Test func aBrokenInvariantEndsTheProcessAndIsNamed() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            InvariantSchedule.enforce { try invariant(false, "the sky is up") }
        }
        let report = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(report.contains("the sky is up"))
    }
}
