import JobEngine
import Reactor
import Web

// Queues and flow control.
extension QStashRequest {
    func putQueue() async throws -> Answer {
        let document = try json()
        let queue = try QStashName.queue(document.root.member("queueName")?.string ?? "")
        try requireAccess(to: queue)
        var change = RulesChange(QStashName.rules(of: queue), [.messages, .order])
        if document.root.member("parallelism")?.isNull == false {
            guard let count = document.root.member("parallelism")?.integer(as: Int.self),
                1...JobLimits.concurrencyMax ~= count
            else { throw Problem.invalid("parallelism must be a number from 1 to \(JobLimits.concurrencyMax).") }
            change.values.limit.concurrency = count
            change.members.append(.concurrency)
        }

        // Paused first, so that no message slips through at the new parallelism.
        if let isPaused = document.root.member("paused")?.boolean { try await setPaused(queue, isPaused) }
        _ = try await call.run(.setRules(queue: queue, change), in: call.jobs.partition(of: queue))
        return Self.done
    }

    func setQueue(_ name: String, isPaused: Bool) async throws -> Answer {
        try await setPaused(try await requireQueue(name).name, isPaused)
        return Self.done
    }

    private func setPaused(_ queue: String, _ isPaused: Bool) async throws {
        var change = QueueChange()
        change.isPaused = isPaused
        _ = try await call.run(.configure(queue: queue, change), in: call.jobs.partition(of: queue))
    }

    func requireQueue(_ name: String) async throws -> QueueFigures {
        let queue = try QStashName.queue(name)
        try requireAccess(to: queue)
        guard let figures = try await figures(of: queue) else { throw Problem(.notFound, "There is no such queue.") }
        return figures
    }

    /// Returns nil if the queue does not exist or does not accept QStash messages.
    private func figures(of queue: String) async throws -> QueueFigures? {
        let reply = await call.askEach(.queue(queue), of: [call.jobs.partition(of: queue)])[0]
        if case .answer(.refused(.notFound)) = reply { return nil }
        guard case .queues(let queues) = try reply.answer else { throw Problem.unexpectedAnswer }
        return queues.first { $0.setup?.rules.takesMessages == true }
    }

    /// The caller's queues that take messages, the common one included.
    private func allQueues() async throws -> [QueueFigures] {
        try await call.askEach(.queues).flatMap { reply -> [QueueFigures] in
            guard case .queues(let queues) = try reply.answer else { throw Problem.unexpectedAnswer }
            return queues.filter { $0.setup?.rules.takesMessages == true && call.permits($0.name) }
        }.sorted { $0.name < $1.name }
    }

    func listQueues() async throws -> Answer {
        Self.list(try await allQueues().filter { $0.name != QStashName.commonQueue }) { $0.writeForQStash(to: &$1) }
    }

    /// Tribe keeps the queue itself. Removing its rules hides it from the QStash API and stops its pushes.
    func deleteQueue(_ name: String) async throws -> Answer {
        let queue = try await requireQueue(name).name
        let partition = call.jobs.partition(of: queue)
        try await setPaused(queue, true)
        let purge = JobCommand.purge(queue: queue, states: [.scheduled, .ready, .held, .retrying])
        while case .changed(_, hasMore: true) = try await call.run(purge, in: partition) {}
        let nothing = RulesChange(QueueRules(), RulesChange.Member.allCases)
        _ = try await call.run(.setRules(queue: queue, nothing), in: partition)
        try await setPaused(queue, false)
        return Self.done
    }

    /// Keys are per queue, so this sums over the caller's queues. An idle key is forgotten, and reports zeros.
    func flowControl(_ key: String) async throws -> Answer {
        let questions = try await allQueues().map {
            (JobQuery.key(key, queue: $0.name), call.jobs.partition(of: $0.name))
        }
        let all: [KeyFigures] = try await call.jobs.ask(questions, time: call.time).compactMap { reply in
            if case .answer(.refused(.notFound)) = reply { return nil }
            return if case .key(let figures) = try reply.answer { figures } else { nil }
        }
        return Self.object { json in
            json.member("flowControlKey", key)
            json.member("waitListSize", all.reduce(0) { $0 + $1.waiting })
            json.member("parallelismMax", all.first?.limit.concurrency ?? 0)
            json.member("parallelismCount", all.reduce(0) { $0 + $1.running })
            json.member("rateMax", all.first?.limit.rate?.count ?? 0)
            json.member("rateCount", all.reduce(0) { $0 + $1.recent })
            json.member("ratePeriod", number: (all.first?.limit.rate?.per ?? .zero).wholeSeconds)
        }
    }

    func globalParallelism() async throws -> Answer {
        try requireAccess(to: QStashName.commonQueue)
        let figures = try await figures(of: QStashName.commonQueue)
        let rules = figures?.setup?.rules ?? QStashName.rules(of: QStashName.commonQueue)
        return Self.object { json in
            json.member("parallelismMax", rules.effectiveLimit.concurrency ?? 0)
            json.member("parallelismCount", figures?.count(of: .leased) ?? 0)
        }
    }
}

extension QueueFigures {
    func writeForQStash(to json: inout JSONWriter) {
        json.member("name", QStashName.name(ofQueue: name) ?? name)
        json.member("parallelism", setup?.rules.effectiveLimit.concurrency ?? 1)
        json.member("createdAt", number: (setup?.createdAt ?? .zero).milliseconds)
        json.member("updatedAt", number: (setup?.updatedAt ?? .zero).milliseconds)
        json.member("lag", JobState.allCases.filter { !$0.isSettled }.reduce(0) { $0 + count(of: $1) })
        json.member("paused", isPaused)
    }
}
