"""The families of commands that are compared beside those of commands.py. Add a new one to `FAMILIES`."""
from differential import geo, streams, structures

FAMILIES = [*structures.FAMILIES, geo.FAMILY, streams.FAMILY]

POOLS = {name: pool for family in FAMILIES for name, pool in family.pools.items()}
COMPARISONS = {name: comparison for family in FAMILIES for name, comparison in family.comparisons.items()}
PROBES = {line: probe for family in FAMILIES for line, probe in family.probes.items()}
FILLS = [fill for family in FAMILIES for fill in family.fills]
