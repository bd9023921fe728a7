import RedisCommands

extension CommandTable {
    static let geoCommands: [Command] = [
        Command(
            "geoadd", arity: -5, [.write, .denyOOM], keys: .one, .geo, since: "3.2.0", complexity: "O(log N)",
            "Adds members at longitudes and latitudes.", .keyed(GeoCommands.add)),
        Command(
            "geopos", arity: -2, [.readonly], keys: .one, .geo, since: "3.2.0", complexity: "O(log N)",
            "Returns the longitudes and latitudes of members.", .keyed(GeoCommands.positions)),
        Command(
            "geohash", arity: -2, [.readonly], keys: .one, .geo, since: "3.2.0", complexity: "O(log N)",
            "Returns the geohashes of members.", .keyed(GeoCommands.hashes)),
        Command(
            "geodist", arity: -4, [.readonly], keys: .one, .geo, since: "3.2.0", complexity: "O(log N)",
            "Returns the distance between two members.", .keyed(GeoCommands.distance)),
        Command(
            "geosearch", arity: -7, [.readonly], keys: .one, .geo, since: "6.2.0", complexity: "O(log N + M)",
            "Returns the members in a circle or a box.", .keyed(GeoCommands.search(.search, mayStore: false))),
        Command(
            "geosearchstore", arity: -8, [.write, .denyOOM], spread: .borrow, keys: .two, .geo, since: "6.2.0",
            complexity: "O(M log N)", "Stores the members in a circle or a box.",
            .keyed(GeoCommands.search(.search, mayStore: true))),
        Command(
            "georadius", arity: -6, [.write, .denyOOM, .copiesData], keys: .geoStore(optionsFrom: 6), .geo,
            since: "3.2.0", complexity: "O(log N + M)", "Returns or stores the members near a point.",
            .keyed(GeoCommands.search(.radius, mayStore: true))),
        Command(
            "georadius_ro", arity: -6, [.readonly], keys: .one, .geo, since: "3.2.10", complexity: "O(log N + M)",
            "Returns the members near a point.", .keyed(GeoCommands.search(.radius, mayStore: false))),
        Command(
            "georadiusbymember", arity: -5, [.write, .denyOOM, .copiesData], keys: .geoStore(optionsFrom: 5), .geo,
            since: "3.2.0", complexity: "O(log N + M)", "Returns or stores the members near a member.",
            .keyed(GeoCommands.search(.radiusByMember, mayStore: true))),
        Command(
            "georadiusbymember_ro", arity: -5, [.readonly], keys: .one, .geo, since: "3.2.10",
            complexity: "O(log N + M)", "Returns the members near a member.",
            .keyed(GeoCommands.search(.radiusByMember, mayStore: false))),
    ]
}
