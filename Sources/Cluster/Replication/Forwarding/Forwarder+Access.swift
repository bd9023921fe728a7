import Cluster

// What a primary checks before it runs a cache request.
extension Forwarder {
    /// Parks or refuses a request that the primary may not run now (cache rules: majority lease, minorities).
    func isAdmitted(_ request: Request) -> Bool {
        switch replicas.cacheAccess(of: request.head.partition, since: request.arrival) {
        case .open: return true
        case .soon: parkAndRetry(request)
        case .noMajority:
            move(request, to: .executing)
            handleResult(request, .refused(.noMajority))
        }
        return false
    }

    /// In an unsure primary epoch, work that builds on old contents needs the lease (cache rule: unsure contents).
    /// Hiding entries refuses it.
    func contentsAccess(for request: Request) -> StructureAccess {
        let partition = request.head.partition
        switch replicas.certainty(of: partition) {
        case .sure: return .open
        case .entriesHidden: return request.work.needsContents(hasBase: false) ? .copiesMissing : .open
        case .unsure(let hasBase):
            guard request.work.needsContents(hasBase: hasBase) else { return .open }
            replicas.wantStructures(in: partition)
            return replicas.structureAccess(of: partition)
        }
    }

    /// Called instead of `handleOutcome` if the work did nothing, because it would pass over hidden entries.
    package func refuse(_ number: ForwardNumber) {
        withInput {
            guard let request = slots[number], request.state == .executing else { return }
            handleResult(request, .refused(.copiesMissing))
        }
    }
}
