import Web

// The routes about channels, as `/openapi.json` describes them.

extension Operation {
    static let publishEvent = Operation(
        "publishEvent", "Publish an event",
        detail:
            "The answer comes once the event is durable. All listeners get the events of all channels in one order.",
        tag: .channels, role: .write,
        parameters: [
            channel,
            .header("Idempotency-Key", .string, "A repetition is stored once, for as long as its event is kept."),
        ],
        body: .json(.any, "Any JSON of up to 16 KiB."), answers: [appended],
        problems: [.idempotencyKeyReused] + logProblems)

    static let revokeGrants = Operation(
        "revokeGrants", "Revoke the grants of a channel",
        detail: "It ends all earlier grants that name the channel, and their streams.",
        tag: .channels, role: .write, parameters: [channel], answers: [appended], problems: logProblems)

    static let createGrant = Operation(
        "createGrant", "Let a browser listen to some channels",
        detail: "The grant also ends with the token that asks for it.",
        tag: .channels, role: .read,
        body: .json(
            .object([
                .required("channels", .array(.string), "1 to 32 names."),
                .optional("ttl", .component(.duration), "How long it lasts: 30m by default, and at most 1h."),
            ]), "The channels."),
        answers: [
            Answer(
                200, "The grant.",
                [
                    .json(
                        .object([
                            .required("grant", .string, "For `GET /v1/listen` at any node."),
                            .required("expiresAt", .formatted("date-time"), "When it ends."),
                        ]))
                ])
        ], problems: [.conflict] + logProblems)

    static let listen = Operation(
        "listen", "Hear the events of a grant's channels",
        detail: "Events are unnamed. `position` says how far the stream is, `gap` that it could not resume, and `end` "
            + "why it ends: expired, revoked, full or unavailable.",
        tag: .channels, role: .open,
        parameters: [
            .query(ChannelHandlers.grantText), .query(ChannelHandlers.after),
            .header("Last-Event-ID", .string, "Takes the place of `after`."),
        ],
        answers: [Answer(200, "Server-sent events.", [Content(type: "text/event-stream", schema: .string)])],
        problems: [.unauthorized])

    private static let channel = Parameter.path("name", .string, "The channel: \(ChannelName.phrase).")
    private static let appended = Answer(
        200, "It is in the log.", [.json(.object([.required("id", .string, "Its position.")]))])
    private static let logProblems: [ProblemCode] = [.conflict, .outOfMemory, .noQuorum]
}
