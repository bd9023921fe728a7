/// A page of a list that also reads the payloads and errors of its jobs (job rule: pagination).
package struct JobSearch: Hashable, Sendable {
    package var filter: JobFilter
    /// Only jobs with this text in their payload or in an error. If nil, only the filter applies.
    package var text: String?
    package var position: JobPosition?
    package var limit: Int

    package init(_ filter: JobFilter, text: String?, after position: JobPosition?, limit: Int) {
        self.filter = filter
        self.text = text
        self.position = position
        self.limit = limit
    }
}

package struct FoundJob: Hashable, Sendable {
    package var summary: JobSummary
    /// Why a dead or retrying job last failed: shortened, and without its detail.
    package var lastError: JobError?

    package init(_ summary: JobSummary, lastError: JobError?) {
        self.summary = summary
        self.lastError = lastError
    }
}
