import Raft

extension JobStore {
    /// The facts whose change the store reports as `Event.changed`.
    struct Outline {
        let softState: RaftSoftState
        let members: RaftMembers
        let isSettled: Bool
        let shortage: String?
        let isDiskHung: Bool
        let isUsed: Bool
        let automation: AutomationStatus

        init(_ replica: borrowing JobReplica, shortage: String?) {
            softState = replica.raft.softState
            members = replica.raft.members
            isSettled = replica.raft.isSettled
            self.shortage = shortage
            isDiskHung = replica.isDiskHung
            isUsed = replica.status.isUsed
            automation = replica.status.automation
        }

        /// Compares in place: it runs in every turn, and making an outline costs several times as much.
        func describes(_ replica: borrowing JobReplica, shortage: String?) -> Bool {
            isUsed == replica.status.isUsed && isDiskHung == replica.isDiskHung && self.shortage == shortage
                && softState == replica.raft.softState && isSettled == replica.raft.isSettled
                && members == replica.raft.members && automation == replica.status.automation
        }
    }
}
