import CacheEngine
import Web

extension OpenAPIComponent {
    static let keyInfo = OpenAPIComponent("KeyInfo") { keyInfoSchema }
    static let keyPage = OpenAPIComponent("KeyPage") { page(of: .keyInfo) }
    static let batch = OpenAPIComponent("Batch") { batchSchema }
    static let batchGet = OpenAPIComponent("BatchGet") { batchOperation("get", []) }
    static let batchPut = OpenAPIComponent("BatchPut") { batchOperation("put", putMembers) }
    static let batchDelete = OpenAPIComponent("BatchDelete") { batchOperation("delete", []) }
    static let batchIncrement = OpenAPIComponent("BatchIncrement") { batchOperation("increment", incrementMembers) }
    static let batchResult = OpenAPIComponent("BatchResult") { batchResultSchema }
    static let batchResults = OpenAPIComponent("BatchResults") {
        .object([.required("results", .array(.component(.batchResult)), "One for each operation, in order.")])
    }
    static let counter = OpenAPIComponent("Counter") {
        .object([.required("value", .integer64, "The integer after the increment, exact.")])
    }
    static let invalidation = OpenAPIComponent("Invalidation") {
        .object([
            .required(
                "pending", .array(.string), "Unreachable nodes; they apply it when they return.")
        ])
    }

    /// The JSON members of an increment, shared by the increment route and the batch route.
    static let incrementMembers: [Schema.Member] = [
        .optional("by", .integer64, "Amount to add, 1 by default; negative to count down."),
        .optional("ttl", .component(.duration), "Time to live, only if this creates the key."),
    ]

    private static let keyMembers: [Schema.Member] = [
        .optional("key", .string, "The key, if it is text."),
        .optional("key64", .base64, "The key in base64, if it is not text or is . or .. (else key)."),
    ]

    private static let keyInfoSchema = Schema.object(
        keyMembers + [
            .required(
                "type", .words(ValueKind.allCases.map(\.typeName.description)),
                "The Redis type. Only strings can be read here."),
            .required("size", .integer, "Bytes of the value, or of a structure's elements."),
            .required("ttl", .nullable(.component(.duration)), "Remaining time to live; null if it never expires."),
            .required("etag", .string, "The version, as in ETag."),
            .required("writtenAt", .formatted("date-time"), "When it got this version."),
        ])

    private static func page(of item: OpenAPIComponent) -> Schema {
        .object([
            .required("items", .array(.component(item)), "This page; it may be short or empty before the end."),
            .required("next", .nullable(.string), "The cursor of the next page; null: this is the last."),
        ])
    }

    private static let batchSchema = Schema.object([
        .required(
            "operations",
            .array(
                .oneOf([
                    .component(.batchGet), .component(.batchPut), .component(.batchDelete), .component(.batchIncrement),
                ])), "Carried out one after another. Not a transaction: each has a result of its own.")
    ])

    private static func batchOperation(_ word: String, _ members: [Schema.Member]) -> Schema {
        .object([.required("op", .words([word]), "What to do.")] + keyMembers + members)
    }

    private static let putMembers: [Schema.Member] = [
        .required("value", .base64, "The value in base64."),
        .optional("contentType", .string, "Returned by GET; application/octet-stream by default."),
        .optional("contentEncoding", .string, "Returned by GET."),
        .optional("ttl", .component(.duration), "Time to live; without it the value does not expire."),
        .optional("stale", .component(.duration), "How long past its ttl the value is kept for refreshers."),
        .optional("tags", .array(.string), "Tags that invalidate it."),
        .optional("ifMatch", .string, "Only if the stored version is this one."),
        .optional("ifNoneMatch", .words(["*"]), "Only if the key does not exist."),
    ]

    private static let batchResultSchema = Schema.object([
        .required("status", .integerWithin(200...599), "What the single route would have answered."),
        .optional(
            "value", .oneOf([.base64, .integer64]), "For get, the value in base64; for increment, the integer."),
        .optional("contentType", .string, "For get only."),
        .optional("contentEncoding", .string, "For get, if one was stored."),
        .optional(
            "etag", .string, "For get and put, the version; if a put's condition failed, the current one."
        ),
        .optional(
            "ttl", .nullable(.component(.duration)), "For get: remaining time to live; null if it never expires."),
        .optional("problem", .component(.problem), "Why it failed, if it did."),
    ])
}
