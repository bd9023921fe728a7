import Web

extension Operation {
    static let listTokens = Operation(
        "listTokens", "List the valid tokens",
        detail: "The routes for tokens need `tokensFile`, and an admin that is bound to no keys or queues.",
        tag: .system, role: .admin,
        answers: [Answer(200, "The complete list.", [.json(tokenList)])], problems: [.conflict])

    static let addToken = Operation(
        "addToken", "Add a token on all nodes",
        tag: .system, role: .admin,
        body: .json(
            .object(tokenRights + [.required("sha256", .string, "The token's digest, in hexadecimal.")]),
            "An entry as in a tokens file."),
        answers: [tokensChanged], problems: [.conflict, .storageFull, .notCaughtUp])

    static let revokeToken = Operation(
        "revokeToken", "Revoke a token on all nodes",
        detail: "It stays revoked, even in a tokens file. The last admin token is refused.",
        tag: .system, role: .admin, parameters: [.path("name", .string, "The token's name.")],
        answers: [tokensChanged], problems: [.notFound, .conflict, .storageFull, .notCaughtUp])

    private static let tokensChanged = Answer(
        200, "The change is in force.",
        [.json(.object([.required("pending", .array(.string), "Nodes that get it when they are linked again.")]))])

    private static let tokenList = Schema.object([
        .required(
            "items", .array(.object(tokenRights + [.required("source", .words(["file", "added"]), "Its origin.")])),
            "By name."),
        .required("next", .null, "There are no more pages."),
    ])

    private static let tokenRights: [Schema.Member] = [
        .required("name", .string, "For logs and the audit list."),
        .required("roles", .array(.words(RoleName.allCases.map(\.rawValue))), "At least one."),
        .optional("keys", .array(.string), "Patterns of its keys and channels; by default all."),
        .optional("queues", .array(.string), "Patterns of its queues; by default all."),
        .optional("database", .integerWithin(0...15), "The database in which its connections start."),
        .optional(
            "rate",
            .object([.required("perSecond", .integer, "On one node."), .required("burst", .integer, "After a pause.")]),
            "Its limit of requests."),
    ]
}
