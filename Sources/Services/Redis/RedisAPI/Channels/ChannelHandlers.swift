import Host
import Reactor
import Web

/// The routes about channels.
enum ChannelHandlers {
    static let routes: [APIRoute] = [
        APIRoute(Route(.post, "/v1/channels/{name}/events", .publishEvent, .anywhere(publish))) { _ in
            ChannelEntry.dataMax
        },
        APIRoute(Route(.post, "/v1/channels/{name}/revoke", .revokeGrants, .anywhere(revoke))),
        APIRoute(Route(.post, "/v1/grants", .createGrant, .anywhere(grant))),
        APIRoute(Route(.get, "/v1/listen", .listen, .anywhere(listen)), refuse: { ChannelListener.refuse($0, $1) }),
    ]

    static let grantText = QueryParameter(
        "grant", .bytes, "From `POST /v1/grants`. Without a valid one the answer is 401.")
    static let after = QueryParameter(
        "after", .bytes, "The position to resume after. By default, that at which the grant was made.")

    /// How long a grant lasts.
    private static let grantTimeDefault = Interval.minutes(30)
    private static let grantTimes: ClosedRange<Interval> = .milliseconds(1) ... .hours(1)
    private static let keyBytesMax = 512

    private static let publish: APIRoute.Handler = { service, exchange, body in
        guard let channel = channelInPath(service, exchange) else { return }
        let head = exchange.head
        let key: [UInt8]? = if let text = head[.idempotencyKey] { Array(span: text) } else { nil }
        if let key, !(1...keyBytesMax).contains(key.count) {
            return exchange.respond(invalid: [Problem.Failure(header: "Idempotency-Key", "1 to \(keyBytesMax) bytes.")])
        }

        guard exchange.checkJSON(body, limits: ChannelEntry.dataLimits) else { return }
        let data = ChannelEntry.oneLine(Array(span: body))
        exchange.perform {
            let id = try await ChannelStore(on: exchange.loop).append(.event, channel, data: data, idempotencyKey: key)
            exchange.answer { $0.member("id", id) }
        }
    }

    private static let revoke: APIRoute.Handler = { service, exchange, _ in
        guard let channel = channelInPath(service, exchange) else { return }
        exchange.perform {
            let id = try await ChannelStore(on: exchange.loop).append(.revoke, channel)
            exchange.answer { $0.member("id", id) }
        }
    }

    private static let grant: APIRoute.Handler = { service, exchange, body in
        guard let (channels, time) = exchange.readJSON(body, readGrant), admits(channels, service, exchange) else {
            return
        }
        let token = exchange.caller as? Token
        guard let secret = ChannelService.of(service.node).policy.secrets.first else {
            return exchange.respond(
                .conflict, "Several nodes need a secret to sign grants: set secretFile on all of them.")
        }
        exchange.perform {
            let position = try await ChannelStore(on: exchange.loop).append(.start)
            let grant = ChannelGrant(
                channels: channels, deadline: exchange.loop.now + time, position: position, by: token)
            exchange.answer { json in
                json.member("grant", grant.text(signedBy: token, secret: secret))
                json.member("expiresAt", time: grant.deadline)
            }
        }
    }

    private static let listen: APIRoute.Handler = { service, exchange, _ in
        let head = exchange.head
        let text = exchange[grantText] ?? []
        var start = exchange[after].map { String(decoding: $0, as: UTF8.self) }
        if let id = head[.lastEventID], !id.isEmpty { start = String(copying: id) }

        guard service.access.isUnguarded || !service.access.mayLackRevocations else {
            return ChannelListener.refuse(exchange, Problem(.noQuorum, LoopAccess.unsureText))
        }
        let secrets = ChannelService.of(service.node).policy.secrets
        let verified = ChannelGrant.verify(text, tokens: service.access.tokens, secrets: secrets)
        guard let (grant, maker) = verified, grant.deadline > exchange.loop.now else {
            return ChannelListener.refuse(exchange)
        }
        LoopChannels.of(exchange.loop).add(exchange, grant, by: maker, start: start)
    }

    private static func readGrant(_ fields: inout JSONFields) -> ([ChannelName], Interval)? {
        let name = JSONShape<ChannelName>.text("a name of \(ChannelName.phrase)") { ChannelName(Array($0.utf8)) }
        let channels = fields.required("channels", .array(of: name, countMax: ChannelGrant.channelsMax))
        let time = fields.optional("ttl", .duration(in: grantTimes)) ?? grantTimeDefault
        if channels?.isEmpty == true { fields.addError("channels", "list 1 to \(ChannelGrant.channelsMax) channels") }
        return channels.map { ($0, time) }
    }

    /// Responds with an error and returns nil if the name is invalid or the caller may not use it.
    private static func channelInPath(_ service: APIService, _ exchange: HTTPExchange) -> ChannelName? {
        var found: ChannelName?
        _ = exchange.hasKey { bytes in
            found = ChannelName(Array(span: bytes))
            return true
        }
        guard let channel = found else {
            exchange.respond(invalid: [
                Problem.Failure(parameter: "name", "A channel's name has \(ChannelName.phrase).")
            ])
            return nil
        }
        return admits([channel], service, exchange) ? channel : nil
    }

    /// Responds with an error and returns false if the request's token may not use all channels.
    private static func admits(_ channels: [ChannelName], _ service: APIService, _ exchange: HTTPExchange) -> Bool {
        if let token = service.boundToken(of: exchange), !channels.allSatisfy({ token.permits(key: $0.bytes.span) }) {
            exchange.respond(.forbidden, APIService.isBound(token))
            return false
        }
        return true
    }
}
