import Host
import Reactor
import Web

/// `GET /api/health`. Everybody may ask, and balancers do so often, so all requests share one look a second.
enum HealthHandlers {
    static let health: APIRoute.Handler = { service, exchange, _ in
        let showsDetails = mayKnowDetails(service, exchange)
        service.loop.run { [node = service.node] in
            let health = await Metrics.of(node).health()
            guard exchange.isAnswerable else { return }
            answer(exchange, health, showsDetails: showsDetails)
        }
    }

    private static func mayKnowDetails(_ service: APIService, _ exchange: HTTPExchange) -> Bool {
        guard !service.access.isUnguarded else { return true }
        guard case .token(let token) = service.access.requester(of: exchange) else { return false }
        return token.roles.satisfy([.read, .admin])
    }

    private static func answer(_ exchange: HTTPExchange, _ health: Health, showsDetails: Bool) {
        var json = JSONWriter()
        json.object { json in
            health.writeVerdict(to: &json)
            guard showsDetails else { return }
            health.writeIssues(to: &json)
            health.writeChecks(to: &json)
        }
        let isUnhealthy = health.status == .unhealthy
        let response = exchange.respond(isUnhealthy ? HTTPStatus(503) : .ok)
        response.jsonHeaders()
        if isUnhealthy { response.header("Retry-After", "\(Metrics.watchInterval.wholeSeconds)") }
        response.finish(body: json.span)
    }
}
