/// The variables that Kubernetes gives each container for every Service of its namespace. Those of a Service called
/// `tribe-cache` begin with `TRIBE_CACHE_`, as settings do, and mean something else.
struct ServiceVariables {
    /// The services' prefixes, such as `TRIBE_CACHE` for `TRIBE_CACHE_SERVICE_HOST`.
    private let services: [String]

    private static let hostSuffix = "_SERVICE_HOST"

    /// `names` lists all variables that are set.
    init(among names: [String]) {
        services = names.filter { $0.hasSuffix(Self.hostSuffix) }.map { String($0.dropLast(Self.hostSuffix.count)) }
            .filter { names.contains("\($0)_SERVICE_PORT") }
    }

    /// `…_SERVICE_HOST`, `…_SERVICE_PORT_HTTP`, `…_PORT`, `…_PORT_8080_TCP_ADDR`.
    func contains(_ name: String) -> Bool {
        services.contains { service in
            name == service + "_PORT" || name.hasPrefix(service + "_PORT_") || name.hasPrefix(service + "_SERVICE_")
        }
    }
}
