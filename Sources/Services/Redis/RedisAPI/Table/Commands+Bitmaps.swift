import RedisCommands

extension CommandTable {
    static let bitmapCommands: [Command] = [
        Command(
            "setbit", arity: 4, [.write, .denyOOM], keys: .one, .bitmap, since: "2.2.0",
            "Sets a bit and returns the old one.",
            .keyed(BitmapCommands.setBit)),
        Command(
            "getbit", arity: 3, [.readonly, .fast], keys: .one, .bitmap, since: "2.2.0",
            "Reads one bit of a value.", .keyed(BitmapCommands.getBit)),
        Command(
            "bitcount", arity: -2, [.readonly, .readsWholeValue], keys: .one, .bitmap, since: "2.6.0",
            complexity: "O(N)",
            "Counts the 1 bits in a value or range.", .keyed(BitmapCommands.count)),
        Command(
            "bitpos", arity: -3, [.readonly, .readsWholeValue], keys: .one, .bitmap, since: "2.8.7", complexity: "O(N)",
            "Finds the first 1 or 0 bit.", .keyed(BitmapCommands.position)),
        Command(
            "bitop", arity: -4, [.write, .denyOOM], keys: .fromSecond, .bitmap, since: "2.6.0", complexity: "O(N)",
            "Stores the AND, OR, XOR or NOT of values.", .keyed(BitmapCommands.combine)),
        Command(
            "bitfield", arity: -2, [.write, .denyOOM], keys: .one, .bitmap, since: "3.2.0",
            complexity: "O(1) for each subcommand",
            "Reads, writes and increments integers of 1 to 64 bits inside a value.", .keyed(BitmapCommands.field)),
        Command(
            "bitfield_ro", arity: -2, [.readonly, .fast], keys: .one, .bitmap, since: "6.0.0",
            complexity: "O(1) for each subcommand",
            "Reads integers of 1 to 64 bits inside a value.", .keyed(BitmapCommands.readOnlyField)),
    ]
}
