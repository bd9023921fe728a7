"""Geospatial indexes. Points are random, so no two are equally far from a third."""
import math
from typing import Any

from differential.family import Call, Family, has_word, leaves, number, same_shape
from differential.structures import many, one_of
from differential.words import Words

# Redis prints coordinates with 17 digits behind the point, and Tribe prints the shortest text that reads back.
PRINTING_ERROR = 1e-16


def longitude(words: Words) -> bytes:
    """Mostly in one region, so that searches find something, and also on both sides of the date line."""
    if words.random.random() < 0.02:
        return words.random.choice([b"180.1", b"-181", b"x", b"inf", b"1e300"])
    low, high = words.random.choice([(12, 15), (12, 15), (12, 15), (179, 180), (-180, -179), (-180, 180)])
    return b"%.7f" % words.random.uniform(low, high)


def latitude(words: Words) -> bytes:
    if words.random.random() < 0.02:
        return words.random.choice([b"85.06", b"-90", b"", b"nan"])
    return b"%.7f" % words.random.uniform(*words.random.choice([(37, 39), (37, 39), (37, 39), (-1, 1), (-70, 70)]))


def same_coordinates(call: Call, ours: Any, theirs: Any) -> bool:
    def is_same(mine: Any, other: Any) -> bool:
        first, second = number(mine), number(other)
        if first is None or second is None:
            return bool(mine == other)
        return math.isclose(first, second, rel_tol=0, abs_tol=PRINTING_ERROR)

    return same_shape(call, ours, theirs) and all(map(is_same, leaves(ours), leaves(theirs)))


def same_matches(call: Call, ours: Any, theirs: Any) -> bool:
    if not isinstance(ours, list):
        return False
    if has_word(call, b"ANY"):
        return same_shape(call, ours, theirs)
    if not has_word(call, b"ASC", b"DESC", b"COUNT"):
        ours, theirs = (sorted(reply, key=lambda match: leaves(match)[0]) for reply in (ours, theirs))
    return same_coordinates(call, ours, theirs)


def stores_no_random_matches(call: Call) -> bool:
    name = call[0].upper()
    stores = name == b"GEOSEARCHSTORE" or name.startswith(b"GEO") and has_word(call, b"STORE", b"STOREDIST")
    return not stores or not has_word(call, b"ANY")


def fill(words: Words) -> Call:
    points = ((b"%.7f" % words.random.uniform(12, 15), b"%.7f" % words.random.uniform(37, 39), name)
              for name in many(words))
    return [b"GEOADD", words.draw("geokey"), *(word for point in points for word in point)]


ORDER = "[ASC|DESC] [COUNT few [ANY]]"
DETAILS = "[WITHCOORD] [WITHDIST] [WITHHASH]"
AREA = "(FROMMEMBER member|FROMLONLAT longitude latitude) (BYRADIUS length unit|BYBOX length length unit)"
SEARCHES = ["geosearch", "georadius", "georadius_ro", "georadiusbymember", "georadiusbymember_ro"]

FAMILY = Family(
    """
    GEOADD geokey {[NX] [XX] [CH]} (longitude latitude member)+
    GEOADD geokey (longitude latitude member)+
    GEOPOS geokey [member+]
    GEOHASH geokey [member+]
    GEODIST geokey member member [unit]
    GEOSEARCH geokey {AREA ORDER DETAILS}
    GEOSEARCHSTORE zsetkey geokey {AREA ORDER [STOREDIST]}
    GEORADIUS geokey longitude latitude length unit {ORDER [WITHDIST] [(STORE|STOREDIST) zsetkey]}
    GEORADIUS_RO geokey longitude latitude length unit {ORDER DETAILS}
    GEORADIUSBYMEMBER geokey member length unit {ORDER [WITHHASH] [(STORE|STOREDIST) zsetkey]}
    GEORADIUSBYMEMBER_RO geokey member length unit {ORDER DETAILS}
    """.replace("AREA", AREA).replace("ORDER", ORDER).replace("DETAILS", DETAILS),
    pools={
        "geokey": one_of([b"g1", b"{tag}g"], [b"odd"]), "longitude": longitude, "latitude": latitude,
        "length": one_of([b"0", b"1", b"10", b"50.5", b"100", b"200", b"500"], [b"-1", b"x", b""]),
        "unit": one_of([b"km", b"KM", b"km", b"mi", b"m", b"ft"], [b"yd", b""]),
    },
    comparisons={"geopos": same_coordinates, **dict.fromkeys(SEARCHES, same_matches)},
    is_comparable=stores_no_random_matches,
    fills=[fill])
