"""scripts/soak NAME: long proofs. Each prints what it found, and fails on a fault."""
import argparse
import sys

import report
import soak_backup
import soak_damage
import soak_differential
import soak_disks
import soak_fuzz
import soak_kubernetes
import soak_membership
import soak_operators
import soak_outage
import soak_outbox
import soak_slow
import soak_strangers
import soak_structures
import soak_subscribers
import soak_torn
import soak_tsan
import soak_twenty
import soak_upgrade
import soak_wagtail
from servers import raise_descriptor_limit

SOAKS = {
    "slow": soak_slow, "fuzz": soak_fuzz, "tsan": soak_tsan, "differential": soak_differential, "torn": soak_torn,
    "subscribers": soak_subscribers, "membership": soak_membership, "strangers": soak_strangers, "backup": soak_backup,
    "outage": soak_outage, "structures": soak_structures, "twenty": soak_twenty, "operators": soak_operators,
    "damage": soak_damage, "upgrade": soak_upgrade, "kubernetes": soak_kubernetes, "disks": soak_disks,
    "wagtail": soak_wagtail, "outbox": soak_outbox}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/soak", description=__doc__)
    names = parser.add_subparsers(dest="name", required=True, metavar="NAME")
    for name, soak in SOAKS.items():
        summary = soak.__doc__.partition("\n")[0]
        subparser = names.add_parser(name, help=summary, description=summary)
        soak.add_arguments(subparser)
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    raise_descriptor_limit()
    result, is_clean = SOAKS[arguments.name].prove(arguments)
    text = report.section(" ".join(["scripts/soak", *sys.argv[1:]]), result)
    print(text)
    return 0 if is_clean else 1


if __name__ == "__main__":
    sys.exit(main())
