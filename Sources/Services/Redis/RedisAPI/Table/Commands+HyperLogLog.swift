import RedisCommands

extension CommandTable {
    static let hyperLogLogCommands: [Command] = [
        Command(
            "pfadd", arity: -2, [.write, .denyOOM, .fast], keys: .one, .hyperloglog, since: "2.8.9",
            "Adds elements to a HyperLogLog.", .keyed(HyperLogLogCommands.add)),
        Command(
            "pfcount", arity: -2, [.readonly], spread: .borrow, keys: .all, .hyperloglog, since: "2.8.9",
            complexity: "O(K)",
            "Estimates the number of different elements in HyperLogLogs.", .keyed(HyperLogLogCommands.count)),
        Command(
            "pfmerge", arity: -2, [.write, .denyOOM], spread: .borrow, keys: .all, .hyperloglog, since: "2.8.9",
            complexity: "O(K)",
            "Merges HyperLogLogs into the first.", .keyed(HyperLogLogCommands.merge)),
    ]
}
