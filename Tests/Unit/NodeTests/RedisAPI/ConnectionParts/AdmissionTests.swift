import TestSupport
import Testing
import Web

@testable import RedisAPI

struct AdmissionTests {
    @Test func staleInputSendsEveryCommandThroughTheFullCheck() {
        var admission = Admission()
        admission.noteCaller(.anybody, refusesWrites: true)
        #expect(admission.sufficientRoles == [])
        admission.noteCaller(.anybody, refusesWrites: false)
        #expect(admission.sufficientRoles == .everything)
        admission.noteCaller(.unauthenticated, refusesWrites: false)
        #expect(admission.sufficientRoles == .open)
    }

    @Test func onlyAPostponedCommandCountsAsPaid() {
        var admission = Admission()
        let hasPaid = [true, false].map { isPostponed in
            admission.noteAdmitted(isPostponed: isPostponed)
            return admission.hasPaid
        }
        #expect(hasPaid == [true, false])
    }
}
