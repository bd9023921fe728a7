/// A schema that has a name in the document, because clients generate a type from each. Services declare their own; the
/// document lists those that its operations refer to.
package struct OpenAPIComponent: Sendable {
    let name: String
    /// A closure, because a schema may refer to itself.
    let schema: @Sendable () -> Schema

    package init(_ name: String, _ schema: @escaping @Sendable () -> Schema) {
        self.name = name
        self.schema = schema
    }

    package static let problem = OpenAPIComponent("Problem") { problemSchema }
    package static let problemEntry = OpenAPIComponent("ProblemEntry") { problemEntrySchema }
    package static let duration = OpenAPIComponent("Duration") {
        .pattern(#"^[0-9]+(\.[0-9]+)?(ms|s|m|h|d)?$"#, example: "30s")
    }
}

// MARK: - Problems

extension OpenAPIComponent {
    private static let problemSchema = Schema.object([
        .required("type", .formatted("uri-reference"), "The page that explains the code."),
        .required("title", .string, "The same for every problem of a code."),
        .required("status", .integerWithin(400...599), "The status of the answer."),
        .required("detail", .string, "What is wrong with this particular request."),
        .required(
            "instance", .formatted("uri-reference"),
            "urn:uuid: and the request's id, or # and the id if it is not a UUID."),
        .required("code", .string, "A stable, machine-readable code."),
        .optional(
            "errors",
            .array(
                .object([
                    .optional("pointer", .formatted("json-pointer"), "The location in the request body."),
                    .optional("parameter", .string, "The query parameter at fault."),
                    .optional("header", .string, "The header at fault."),
                    .required("detail", .string, "What is wrong there."),
                ])), "Everything that is wrong with the request."),
        .optional("results", .array(.any), "For a batch of which only some jobs are stored: as in its answer 202."),
    ])

    private static let problemEntrySchema = Schema.object([
        .required("code", .words(ProblemEntry.allCodes), "The code."),
        .required("status", .integerWithin(400...599), "The status that it comes with."),
        .required("title", .string, "A short summary."),
        .required("meaning", .string, "What has happened."),
        .required("remedy", .string, "What to do about it."),
    ])
}
