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

    /// Called instead of `handleOutcome` if the work did nothing, because it would pass over hidden entries.
    package func refuse(_ number: ForwardNumber) {
        withInput {
            guard let request = slots[number], request.state == .executing else { return }
            handleResult(request, .refused(.copiesMissing))
        }
    }
}
