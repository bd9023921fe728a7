"""scripts/bench NAME: measures one promise, prints the result as Markdown, and fails if a target is missed."""
import argparse
import sys

import aims
import bench_channels
import bench_cluster
import bench_connections
import bench_costs
import bench_count
import bench_flow
import bench_forwarding
import bench_groups
import bench_hits
import bench_http
import bench_jobs
import bench_memory
import bench_operations
import bench_outbox
import bench_page
import bench_pauses
import bench_push
import bench_python
import bench_rented
import bench_sequences
import bench_services
import bench_snapshot
import bench_tails
import bench_tls
import bench_typescript
import bench_upstash
import report
from servers import raise_descriptor_limit

BENCHES = {"http": bench_http, "upstash": bench_upstash, "memory": bench_memory, "connections": bench_connections,
           "tls": bench_tls, "cluster": bench_cluster, "jobs": bench_jobs, "snapshot": bench_snapshot,
           "page": bench_page, "services": bench_services, "pauses": bench_pauses, "forwarding": bench_forwarding,
           "count": bench_count, "push": bench_push, "groups": bench_groups, "channels": bench_channels,
           "hits": bench_hits, "tails": bench_tails, "python": bench_python, "costs": bench_costs, "flow": bench_flow,
           "typescript": bench_typescript, "operations": bench_operations, "outbox": bench_outbox,
           "sequences": bench_sequences, "rented": bench_rented}
# These help a user choose. The others are for contributors.
COMPARISONS = {"cluster", "groups", "jobs", "http", "memory", "pauses", "hits", "python", "tails", "costs",
               "typescript", "operations", "outbox", "sequences", "rented"}


def page(name: str) -> str:
    return "benchmarks.md" if name in COMPARISONS else "internals/measurements.md"


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench", description=__doc__)
    names = parser.add_subparsers(dest="name", required=True, metavar="NAME")
    for name, bench in BENCHES.items():
        summary = bench.__doc__.partition("\n")[0]
        subparser = names.add_parser(name, help=summary, description=summary)
        bench.add_arguments(subparser)
        subparser.add_argument("--write", action="store_true", help=f"put the result into docs/{page(name)}")
    arguments = parser.parse_args()
    if arguments.write and getattr(arguments, "previous", None):
        parser.error("the pages hold only today's figures: use --previous or --write, not both")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    raise_descriptor_limit()
    result, targets = BENCHES[arguments.name].measure(arguments)
    targets = aims.with_floors(arguments.name, targets)
    words = [word for word in sys.argv[1:] if word != "--write"]
    command = " ".join(["scripts/bench", *words])
    text = report.section(command, result, *([report.verdicts(targets)] if targets else []))
    print(text)
    if arguments.write and arguments.name in (*COMPARISONS, "count"):
        # Their targets only repeat or divide their tables.
        bench = BENCHES[arguments.name]
        sections = bench.sections(result) if hasattr(bench, "sections") else {arguments.name: result}
        for name, part in sections.items():
            report.write_section(page(arguments.name), name, report.section(command, part))
    elif arguments.write:
        report.write_section(page(arguments.name), arguments.name, text)
    return 0 if all(target.is_met for target in targets) else 1


if __name__ == "__main__":
    sys.exit(main())
