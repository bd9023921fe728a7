import ArgumentParser
import Foundation
import Simulator

@main
struct SimulateCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "simulate",
        abstract: "Runs whole clusters on a virtual clock, network and disk, one for each seed.",
        discussion: """
            Each run is 310 simulated seconds: 15 to form, 235 with 10 to 20 faults, then healing. It ends green, or \
            with the first invariant that broke; then the faults are shrunk to the fewest that still break it.

            Exit code 1: a run failed, a seed was two different runs, or a mutant lived.
            """)

    @Option(help: "The first seed, or the only one.")
    var seed: UInt64 = 1

    @Option(help: "How many seeds, each after the other.")
    var seeds: UInt64?

    @Option(help: "Nodes of each run, 2 to 30. Default: 3 to 5 by the seed, 7 for every tenth.")
    var nodes: Int?

    @Option(
        help: """
            What the nodes do: know each other alone, hold copies for clients too (cache), with lists (structures), \
            keep copies of a log (jobs), or serve a database from it (durable). both: membership and cache. \
            all: a run of each.
            """)
    var plane = PlaneChoice.membership

    enum PlaneChoice: String, CaseIterable, ExpressibleByArgument {
        case membership, cache, structures, jobs, durable, both, all

        var planes: [ClusterSimulation.Plane] {
            switch self {
            case .membership: [.membership]
            case .cache: [.cache]
            case .structures: [.structures]
            case .jobs: [.jobs]
            case .durable: [.durable]
            case .both: [.membership, .cache]
            case .all: ClusterSimulation.Plane.allCases
            }
        }
    }

    @Option(
        help: ArgumentHelp(
            "Kinds of faults to draw from, with commas between.",
            discussion: Fault.Family.allCases.map(\.rawValue).joined(separator: ", ") + "; or none.",
            valueName: "list"))
    var faults: String?

    @Option(help: ArgumentHelp("Give every node this seeded bug (--mutants lists them).", valueName: "name"))
    var mutant: String?

    @Flag(help: "Runs each seeded bug until a seed kills it, 500 at most, and prints who killed it.")
    var mutants = false

    @Flag(help: "Measures what a node costs in calm clusters of 3 to 1,000 nodes, and writes docs/simulation-cost.svg.")
    var cost = false

    @Option(help: "The largest cluster of --cost.")
    var costMax = 1_000

    @Option(help: "Lines of the story, and last events, that are printed of a run that fails.")
    var lines = 40

    @Flag(help: "Tells each failure in one line, shrinks none and ends after the last seed.")
    var brief = false

    @Option(help: "Runs at the same time. Default: one for each core.")
    var jobs: Int?

    @Flag(help: "Prints each run, and the last events of those that fail in full.")
    var verbose = false

    func validate() throws {
        if let nodes, !(2...30).contains(nodes) { throw ValidationError("--nodes is 2 to 30") }
        if let mutant, Mutant(rawValue: mutant) == nil {
            throw ValidationError(
                "no mutant '\(mutant)'; there are " + Mutant.allCases.map(\.rawValue).joined(separator: ", "))
        }
        _ = try families()
    }

    func families() throws -> [Fault.Family] {
        guard let faults else { return Fault.Family.allCases }
        if faults == "none" { return [] }
        return try faults.split(separator: ",").map { name in
            guard let family = Fault.Family(rawValue: String(name)) else {
                throw ValidationError("no kind of fault '\(name)'")
            }
            return family
        }
    }

    func run() async throws {
        if cost {
            var report = CostReport()
            guard report.measure(upTo: costMax) else { throw ExitCode(1) }
            try Data(report.plot().utf8).write(to: URL(fileURLWithPath: "docs/simulation-cost.svg"))
            return
        }
        var campaign = Campaign(
            nodes: nodes, plane: .membership, families: try families(), jobs: jobs ?? Campaign.cores,
            linesKept: lines, isBrief: brief)
        var isGreen = true
        if mutants {
            isGreen = await campaign.killMutants(
                Mutant.allCases.filter { plane.planes.contains($0.plane) }, from: seed, seedsMax: seeds ?? 500)
        } else {
            let mutant = mutant.flatMap(Mutant.init)
            for plane in mutant.map({ [$0.plane] }) ?? plane.planes {
                campaign.plane = plane
                let isPlaneGreen = await campaign.run(
                    from: seed, count: seeds ?? 1, mutant: mutant, isVerbose: verbose || seeds == nil)
                isGreen = isGreen && isPlaneGreen
            }
        }
        if !isGreen { throw ExitCode(1) }
    }
}
