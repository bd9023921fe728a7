package import Reactor

/// One line of the route table: the router, the OpenAPI document and the checks of access are all made from it.
package struct Route<Handler> {
    package let method: HTTPMethod
    package let pattern: String
    package let operation: Operation
    package let handler: Handler

    package init(_ method: HTTPMethod, _ pattern: String, _ operation: Operation, _ handler: Handler) {
        self.method = method
        self.pattern = pattern
        self.operation = operation
        self.handler = handler
    }
}

extension Route: Sendable where Handler: Sendable {}
