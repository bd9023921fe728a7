import JobEngine
import Reactor
import Web

// The dead-letter list and the events.
extension QStashRequest {
    func deadMessage(_ text: String) async throws -> QStashMessage {
        let message = try await message(text)
        guard message.summary.state == .dead else { throw Self.noSuchMessage }
        return message
    }

    func listDead() async throws -> Answer {
        let filter = try QStashFilter(self, idsName: "dlqIds")
        let (messages, next) = try await page(filter, .dead, after: filter.after, limit: filter.pageSize)
        return Self.object { json in
            json.array("messages") { json in for message in messages { json.object(message.writeAsDead) } }
            if let next { json.member("cursor", QStashFilter.cursor(after: next)) }
        }
    }

    func deleteDead() async throws -> Answer {
        let (count, next) = try await sweep(try QStashFilter(self, idsName: "dlqIds"), .dead) { try await remove($0) }
        return Self.object { json in
            json.member("deleted", count)
            if let next { json.member("cursor", QStashFilter.cursor(after: next)) }
        }
    }

    func removeDead(_ messages: [QStashMessage]) async throws -> Answer {
        let count = try await remove(messages)
        return Self.object { $0.member("deleted", count) }
    }

    private func remove(_ messages: [QStashMessage]) async throws -> Int {
        var removed = 0
        for (partition, ids) in Dictionary(grouping: messages.map(\.summary.id), by: \.jobPartition) {
            if case .changed(let count, _) = try await call.run(.removeDead(ids), in: partition) { removed += count }
        }
        return removed
    }

    /// A retried message keeps its id.
    func retryDead() async throws -> Answer {
        var retried: [String] = []
        let (_, next) = try await sweep(try QStashFilter(self, idsName: "dlqIds"), .dead) { messages in
            let ids = try await change(messages) { .retry($0) }.map(\.id)
            retried += ids
            return ids.count
        }
        return Self.object { json in
            json.array("responses") { json in for id in retried { json.object { $0.member("messageId", id) } } }
            if let next { json.member("cursor", QStashFilter.cursor(after: next)) }
        }
    }

    func retryDead(_ text: String) async throws -> Answer {
        let message = try await deadMessage(text)
        let seen = SeenState(.dead, at: message.summary.stateAt)
        guard try await !change([message], { .retry($0, if: seen) }).isEmpty else { throw Self.noSuchMessage }
        return Self.object { $0.member("messageId", message.id) }
    }

    /// Each event repeats its message's body, so a page ends once the bodies exceed this.
    private static let eventBytesMax = 4 << 20

    /// Lists events grouped by message, newest first, under each of `names`. A page may end in the middle of a
    /// message's events.
    func listEvents(as names: [String]) async throws -> Answer {
        let filter = try QStashFilter(self, idsName: "messageIds", takesState: true)
        let (messages, next) = try await page(filter, nil, after: filter.after, limit: filter.pageSize)

        var found: [(QStashMessage, QStashMessage.Event)] = []
        var before = filter.after
        var bytesLeft = Self.eventBytesMax
        var cursor = next.map { QStashFilter.cursor(after: $0) }
        for (index, message) in messages.enumerated() {
            let skipped = index == 0 ? filter.skipped : 0
            let events = message.events.filter(filter.admits).dropFirst(skipped)
            let bytes = max(1, message.details.payload.count * names.count)
            let taken = events.prefix(min(filter.pageSize - found.count, max(bytesLeft / bytes, found.isEmpty ? 1 : 0)))
            bytesLeft -= taken.count * bytes
            found += taken.map { (message, $0) }
            guard taken.count == events.count else {
                cursor = QStashFilter.cursor(after: before, skipping: skipped + taken.count)
                break
            }
            before = JobPosition(rank: 0, id: message.summary.id)
        }

        return Self.object { json in
            let list = Self.list(found) { $0.0.write($0.1, to: &$1) }.json
            for name in names {
                json.key(name)
                json.raw(list.span)
            }
            if let cursor { json.member("cursor", cursor) }
        }
    }
}
