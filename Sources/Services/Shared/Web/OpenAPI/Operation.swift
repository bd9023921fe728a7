/// A route's OpenAPI description, apart from its method and path. The node enforces its role, parameters and body.
package struct Operation: Sendable {
    /// Unique and in camelCase, because generated clients use it as a function name.
    let id: String
    let summary: String
    let detail: String
    let tag: Tag
    /// The caller needs one of these roles.
    package let role: Roles
    /// It answers with a stored value, so the caller needs the role `read` besides any other.
    package let showsValue: Bool
    package let parameters: [Parameter]
    let body: Body?
    /// The successful responses, and any extra fields of a problem with the same status.
    let answers: [Answer]
    /// The problems specific to this route. The document adds those that any route may return.
    let problems: [ProblemCode]
    /// False if the route reports errors only as described in `answers`, never as a problem.
    let hasProblems: Bool

    package enum Tag: String, CaseIterable, Sendable {
        case cache = "Cache"
        case breakers = "Breakers"
        case channels = "Channels"
        case commands = "Commands"
        case jobs = "Jobs"
        case metrics = "Metrics"
        case system = "System"

        var detail: String {
            switch self {
            case .cache: "Values under keys, kept byte for byte, with time to live, tags and stampede control."
            case .breakers: "Circuit breakers with one verdict for the whole cluster, answered by every node at once."
            case .channels: "Live events for browsers, which miss nothing or are told of the gap."
            case .commands: "Redis commands over HTTP, as the clients of Upstash send them."
            case .jobs: "Background work: queues that lose nothing they have acknowledged, delayed jobs and retries."
            case .metrics: "Application metrics, and the health of applications and the cluster."
            case .system: "Health, metrics, the cluster, and this API's description."
            }
        }
    }

    package init(
        _ id: String, _ summary: String, detail: String = "", tag: Tag, role: Roles, showsValue: Bool = false,
        parameters: [Parameter] = [], body: Body? = nil, answers: [Answer], problems: [ProblemCode] = [],
        hasProblems: Bool = true
    ) {
        self.id = id
        self.summary = summary
        self.detail = detail
        self.tag = tag
        self.role = role
        self.showsValue = showsValue
        self.parameters = parameters
        self.body = body
        self.answers = answers
        self.problems = problems
        self.hasProblems = hasProblems
    }
}

extension Operation {
    package struct Parameter: Sendable {
        package let place: Place
        package let name: String
        let schema: Schema
        let detail: String
        private(set) var isRequired: Bool
        /// The role needed to use this parameter, if it differs from the operation's.
        package private(set) var role: Roles?
        /// Checks a query parameter's decoded value. Nil if the handler does that.
        private(set) var check: Check?

        typealias Check = @Sendable ([UInt8]) throws(QueryError) -> Void

        package enum Place: String, Sendable {
            case path, query, header
        }

        package static func path(_ name: String, _ schema: Schema, _ detail: String) -> Parameter {
            Parameter(place: .path, name: name, schema: schema, detail: detail, isRequired: true)
        }

        package static func query(_ parameter: QueryParameter<some Any>, isRequired: Bool = false) -> Parameter {
            var query = query(parameter.name, parameter.shape.schema, parameter.detail, role: parameter.role)
            query.isRequired = isRequired
            query.check = { bytes throws(QueryError) in _ = try parameter.shape.read(bytes) }
            return query
        }

        /// A parameter whose handler reads and checks the value itself.
        package static func query(_ name: String, _ schema: Schema, _ detail: String, role: Roles? = nil) -> Parameter {
            Parameter(place: .query, name: name, schema: schema, detail: detail, isRequired: false, role: role)
        }

        package static func header(
            _ name: String, _ schema: Schema, _ detail: String, isRequired: Bool = false
        ) -> Parameter {
            Parameter(place: .header, name: name, schema: schema, detail: detail, isRequired: isRequired)
        }
    }

    package struct Body: Sendable {
        package let detail: String
        package let content: [Content]
        /// False if the request may omit the body.
        var isRequired = true

        package init(detail: String, content: [Content], isRequired: Bool = true) {
            self.detail = detail
            self.content = content
            self.isRequired = isRequired
        }

        package static func json(_ schema: Schema, _ detail: String, isRequired: Bool = true) -> Body {
            Body(detail: detail, content: [.json(schema)], isRequired: isRequired)
        }
    }

    package struct Content: Sendable {
        package let type: String
        package let schema: Schema

        package init(type: String, schema: Schema) {
            self.type = type
            self.schema = schema
        }

        package static func json(_ schema: Schema) -> Content {
            Content(type: "application/json", schema: schema)
        }
    }

    package struct Answer: Sendable {
        let status: UInt16
        let detail: String
        let content: [Content]
        let headers: [Header]

        package init(_ status: UInt16, _ detail: String, _ content: [Content] = [], headers: [Header] = []) {
            self.status = status
            self.detail = detail
            self.content = content
            self.headers = headers
        }
    }

    /// A response header.
    package struct Header: Sendable {
        let name: String
        let schema: Schema
        let detail: String

        package init(_ name: String, _ detail: String, _ schema: Schema = .string) {
            self.name = name
            self.schema = schema
            self.detail = detail
        }
    }
}
