import ArgumentParser

/// The options with which `tribe jobs list` and `tribe jobs rerun` choose jobs.
struct JobFilterOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Only jobs of this queue.", valueName: "name"))
    var queue: String?

    @Option(
        help: ArgumentHelp(
            "Only jobs in this state: scheduled, ready, held, leased, retrying, completed, dead, cancelled; "
                + "or, with --tag, unfinished.",
            valueName: "state"))
    var state: String?

    @Option(help: ArgumentHelp("Only jobs of this type.", valueName: "name"))
    var type: String?

    @Option(help: ArgumentHelp("Only jobs with this tag.", valueName: "text"))
    var tag: String?

    @Option(
        help: ArgumentHelp("With --queue: the jobs that are still in this sequence, in order.", valueName: "key"))
    var sequence: String?

    @Option(help: ArgumentHelp("With --queue: the jobs of this limit key, running ones first.", valueName: "key"))
    var key: String?

    @Option(help: ArgumentHelp("Only jobs with this text in their payload or in an error.", valueName: "text"))
    var search: String?

    @OptionGroup var ended: EndedOptions

    var stateWord: String? { state.map(JobText.state(named:)) }

    /// The parameters of `GET /v1/jobs`.
    func parameters() throws(CommandFailure) -> [String] {
        let given = [
            ("queue", queue), ("state", stateWord), ("type", type), ("tag", tag), ("sequence", sequence), ("key", key),
            ("search", search),
        ]
        let filters = given.compactMap { name, value in value.map { "\(name)=\(NodeClient.percentEncoded($0))" } }
        return filters + (try ended.parameters())
    }
}
