package import Cluster

// The exchange of reports and verdicts between nodes.

extension BreakerCore {
    /// Due every `tickTime` while `isBusy`.
    package mutating func tick(at moment: Moment, using random: inout some RandomNumberGenerator) -> [Directive] {
        var reports: [NodeID: [BreakerReport]] = [:]
        var verdicts: [NodeID: [String]] = [:]
        for name in busy.sorted() {
            entries[name]!.endWhatIsOver(at: moment.monotonic)
            if entries[name]!.owned != nil {
                decide(name, at: moment, using: &random)
                for member in entries[name]!.untold { verdicts[member, default: []].append(name) }
                entries[name]!.untold = []
            } else if entries[name]!.hasNews, !entries[name]!.isAsking {
                reports[owner(of: entries[name]!), default: []].append(entries[name]!.report(name))
            }
            if entries[name]!.isIdle { busy.remove(name) }
        }
        for owner in reports.keys.sorted() { send(reports[owner]!, to: owner, now: moment.monotonic) }
        for member in verdicts.keys.sorted() { send(verdicts[member]!, to: member, now: moment.monotonic) }
        return takeDirectives()
    }

    /// For a breaker that this node owns: counts the local calls, updates the verdict, and notes which members to tell.
    private mutating func decide(
        _ name: String, at moment: Moment, using random: inout some RandomNumberGenerator
    ) {
        if entries[name]!.hasNews {
            let change = entries[name]!.change
            let answer = serve(entries[name]!.report(name), of: own, now: moment.monotonic, at: moment, using: &random)
            take(answer, change: change, at: moment.monotonic)
        }
        update(name, at: moment, using: &random)
        var entry = entries[name]!
        let isNews = entry.held.epoch != entry.told?.epoch || entry.held.lacksProbes != entry.told?.lacksProbes
        guard entry.held != entry.told, isNews || moment.monotonic >= entry.toldAt + Self.countsTime else { return }
        entry.told = entry.held
        entry.toldAt = moment.monotonic
        entry.untold = Set(members.keys.filter { $0 != own.id })
        entries[name] = entry
    }

    private mutating func update(_ name: String, at moment: Moment, using random: inout some RandomNumberGenerator) {
        let settings = entries[name]!.settings
        let mode = entries[name]!.override?.state
        entries[name]!.owned!.decide(settings, mode: mode, at: moment, using: &random)
        hold(name, entries[name]!.owned!.verdict, at: moment.monotonic)
    }

    // MARK: Asking

    private mutating func send(_ reports: [BreakerReport], to owner: NodeID, now: UInt64) {
        var writer = BreakerMessage.reportsHead(now: now)
        var told: [(name: String, change: UInt64)] = []
        for report in reports {
            var record = WireWriter()
            record.append(report, now: now)
            if writer.bytes.count + record.bytes.count > BreakerMessage.pageMax, !told.isEmpty {
                ask(.reports(told), of: owner, writer.bytes)
                writer = BreakerMessage.reportsHead(now: now)
                told = []
            }
            writer.append(raw: record.bytes)
            told.append((report.name, entries[report.name]!.change))
            entries[report.name]!.isAsking = true
        }
        ask(.reports(told), of: owner, writer.bytes)
    }

    private mutating func send(_ names: [String], to member: NodeID, now: UInt64) {
        var writer = BreakerMessage.verdictsHead
        var told: [String] = []
        for name in names {
            if writer.bytes.count + BreakerMessage.verdictMax > BreakerMessage.pageMax {
                ask(.verdicts(told, to: member), of: member, writer.bytes)
                writer = BreakerMessage.verdictsHead
                told = []
            }
            writer.append(name, entries[name]!.held, now: now)
            told.append(name)
        }
        ask(.verdicts(told, to: member), of: member, writer.bytes)
    }

    private mutating func ask(_ question: Question, of member: NodeID, _ payload: [UInt8]) {
        latestToken += 1
        questions[latestToken] = question
        directives.append(.ask(latestToken, of: member, payload))
    }

    /// Handles the answer to a question. `payload` is nil if the question timed out.
    package mutating func answered(_ token: UInt64, _ payload: [UInt8]?, at moment: Moment) -> [Directive] {
        switch questions.removeValue(forKey: token) {
        case .reports(let reports):
            let answers = payload.flatMap { try? BreakerMessage.answers($0, now: moment.monotonic) } ?? []
            let changes = Dictionary(uniqueKeysWithValues: reports.map { ($0.name, $0.change) })
            for (name, _) in reports { entries[name]?.isAsking = false }
            for answer in answers {
                if let change = changes[answer.name] { take(answer, change: change, at: moment.monotonic) }
            }
        case .verdicts(let names, let member):
            guard payload != BreakerMessage.received, members[member] != nil else { break }
            for name in names where entries[name]?.owned != nil {
                entries[name]!.untold.insert(member)
                busy.insert(name)
            }
        case nil: break
        }
        return takeDirectives()
    }

    private mutating func take(_ answer: BreakerAnswer, change: UInt64, at now: UInt64) {
        guard entries[answer.name] != nil else { return }
        if answer.needsWhole { entries[answer.name]!.tellAnew() } else { entries[answer.name]!.confirm(change) }
        hold(answer.name, answer.verdict, at: now)
        guard entries[answer.name]!.held.epoch == answer.verdict.epoch else { return }
        // Callers who wait need one, whenever it comes.
        if !answer.probes.isEmpty || entries[answer.name]!.need == .ifFree { entries[answer.name]!.need = .none }
        guard !answer.probes.isEmpty else { return }
        entries[answer.name]!.probes.formUnion(answer.probes)
        directives.append(.grant(answer.name, epoch: answer.verdict.epoch, answer.probes))
    }

    // MARK: Answering

    /// The answer to what `peer` asks; empty: it makes no sense here.
    package mutating func answer(
        _ payload: [UInt8], from peer: PeerIdentity, at moment: Moment, using random: inout some RandomNumberGenerator
    ) -> (answer: [UInt8], directives: [Directive]) {
        guard let message = try? BreakerMessage(reading: payload, now: moment.monotonic) else { return ([], []) }
        switch message {
        case .reports(let reports, let theirs):
            var writer = WireWriter()
            // Reports that are not answered come again.
            for report in reports where writer.bytes.count + BreakerMessage.answerMax <= BreakerMessage.pageMax {
                let answer = serve(report, of: peer, now: theirs, at: moment, using: &random)
                writer.append(answer, now: moment.monotonic)
            }
            return (writer.bytes, takeDirectives())
        case .verdicts(let verdicts):
            for (name, verdict) in verdicts where find(name, at: moment.monotonic) {
                entries[name]!.usedAt = moment.monotonic
                // An owner that has missed a newer verdict has to hear of it.
                if verdict.epoch < entries[name]!.held.epoch { entries[name]!.tellAnew() }
                hold(name, verdict, at: moment.monotonic)
                busy.insert(name)
            }
            return (BreakerMessage.received, takeDirectives())
        }
    }

    /// Takes in a report about a breaker that this node owns. `theirs`: the monotonic clock of `peer`.
    private mutating func serve(
        _ report: BreakerReport, of peer: PeerIdentity, now theirs: UInt64, at moment: Moment,
        using random: inout some RandomNumberGenerator
    ) -> BreakerAnswer {
        let name = report.name
        var answer = BreakerAnswer(name: name)
        guard find(name, at: moment.monotonic) else { return answer }
        guard var breaker = entries[name]!.owned else {
            // The two do not agree yet who is there.
            answer.verdict = entries[name]!.held
            answer.needsWhole = true
            return answer
        }
        let settings = entries[name]!.settings
        breaker.adopt(report.held, settings, at: moment, using: &random)
        if report.held.epoch == breaker.verdict.epoch {
            answer.needsWhole = !breaker.count(
                report.seconds, isWhole: report.isWhole, of: peer, now: theirs, at: moment)
            breaker.note(retryAt: report.retryAt, errorClass: report.errorClass)
            for probe in report.settled { breaker.settle(probe.number, probe.outcome) }
        }
        entries[name]!.owned = breaker
        entries[name]!.usedAt = moment.monotonic
        busy.insert(name)
        update(name, at: moment, using: &random)
        if report.need != .none {
            answer.probes = entries[name]!.owned!.giveProbes(
                to: peer, having: report.probes, isUrgent: report.need == .urgent, now: moment.monotonic)
            hold(name, entries[name]!.owned!.verdict, at: moment.monotonic)
        }
        answer.verdict = entries[name]!.owned!.verdict
        return answer
    }
}
