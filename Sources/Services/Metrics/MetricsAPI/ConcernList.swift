import Host

/// The one list of what needs attention: the concerns of the status, the issues of the health checks, and the alerts
/// that fire, the worst first. Every view prints this list. A pure core.
///
/// Where two sources report the same thing, the status' text stays, since it names the cause, with the higher severity.
enum ConcernList {
    /// - Parameter isFresh: all nodes were asked for this status just now. It then overrules an alert that has not
    ///   ended yet, and a health check that has waited less long for a node.
    static func merge(_ status: ClusterStatus, _ health: Health, isFresh: Bool) -> [Concern] {
        var list = status.concerns
        let ownCount = list.count
        let hasMajority = status.missing.count <= status.figures.count
        for check in health.checks {
            for issue in check.issues {
                let same = (0..<ownCount).filter { issue.topic.map(list[$0].topics.contains) == true }
                for index in same where issue.severity == .critical { list[index].severity = .critical }

                let isAboutNodes = check.name == "nodes" && (issue.topic != nil || hasMajority)
                let isOverruled = isFresh && (isAboutNodes || (check.name == "firing" && issue.topic != nil))
                if same.isEmpty, !isOverruled { list.append(Concern(issue, of: check)) }
            }
        }
        return Concern.Severity.allCases.flatMap { severity in list.filter { $0.severity == severity } }
    }
}

extension Concern {
    fileprivate init(_ issue: Health.Issue, of check: Health.Check) {
        self.init(issue.severity == .critical ? .critical : .warning, issue.symptom, remedy: issue.remedy)
        self.check = check.name
        rule = issue.rule
        subject = issue.subject
    }
}
