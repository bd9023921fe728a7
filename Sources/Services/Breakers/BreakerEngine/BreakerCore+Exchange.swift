package import Cluster
import Reactor

// The exchange of reports and verdicts between nodes.

extension BreakerCore {
    /// Due every `tickTime` while `isBusy`.
    package mutating func tick(at moment: Moment, using random: inout some RandomNumberGenerator) -> [Directive] {
        var reports: [NodeID: [(report: BreakerReport, change: UInt64)]] = [:]
        var verdicts: [NodeID: [(name: String, verdict: BreakerVerdict)]] = [:]
        if moment.monotonic.wholeSeconds != agedSecond {
            agedSecond = moment.monotonic.wholeSeconds
            busy.formUnion(exchange(&ageing, with: []))
        }
        for name in busy.sorted() {
            withEntry(name) { core, entry in
                entry.endWhatIsOver(at: moment.monotonic)
                if entry.owned != nil {
                    core.decide(&entry, at: moment, using: &random)
                    for member in entry.untold { verdicts[member, default: []].append((name, entry.held)) }
                    entry.untold = []
                } else if entry.hasActivity, !entry.isAsking {
                    reports[core.owner(of: entry), default: []].append((entry.report(), entry.change))
                    entry.isAsking = true
                }
                guard entry.isQuiet else { return }
                core.busy.remove(name)
                if entry.hasCalls { core.ageing.insert(name) }
            }
        }

        let now = moment.monotonic
        for (owner, reports) in reports.sorted(by: { $0.key < $1.key }) { send(reports, to: owner, now: now) }
        for (member, verdicts) in verdicts.sorted(by: { $0.key < $1.key }) { send(verdicts, to: member, now: now) }
        return takeDirectives()
    }

    /// For a breaker that this node owns: counts the local calls, updates the verdict, and notes which members to tell.
    private mutating func decide(
        _ entry: inout BreakerEntry, at moment: Moment, using random: inout some RandomNumberGenerator
    ) {
        if entry.hasActivity {
            let change = entry.change
            let answer = serve(entry.report(), of: own, now: moment.monotonic, in: &entry, at: moment, using: &random)
            handleAnswer(answer, change: change, in: &entry, at: moment.monotonic)
        }
        update(&entry, at: moment, using: &random)

        let isNews = entry.held.epoch != entry.told?.epoch || entry.held.lacksProbes != entry.told?.lacksProbes
        guard entry.held != entry.told, isNews || moment.monotonic >= entry.toldAt + Self.countsTime else { return }
        entry.told = entry.held
        entry.toldAt = moment.monotonic
        entry.untold = Set(members.keys.filter { $0 != own.id })
    }

    private mutating func update(
        _ entry: inout BreakerEntry, at moment: Moment, using random: inout some RandomNumberGenerator
    ) {
        entry.owned?.decide(entry.settings, mode: entry.override?.state, at: moment, using: &random)
        if let verdict = entry.owned?.verdict { adoptVerdict(verdict, in: &entry, at: moment.monotonic) }
    }

    // MARK: Asking

    private mutating func send(
        _ reports: [(report: BreakerReport, change: UInt64)], to owner: NodeID, now: MonotonicTime
    ) {
        var writer = BreakerMessage.reportsHead(now: now)
        var told: [(name: String, change: UInt64)] = []
        for (report, change) in reports {
            var record = WireWriter()
            record.append(report, now: now)
            if writer.bytes.count + record.bytes.count > BreakerMessage.pageMax, !told.isEmpty {
                ask(.reports(told), of: owner, writer.bytes)
                writer = BreakerMessage.reportsHead(now: now)
                told = []
            }
            writer.append(raw: record.bytes)
            told.append((report.name, change))
        }
        ask(.reports(told), of: owner, writer.bytes)
    }

    private mutating func send(
        _ verdicts: [(name: String, verdict: BreakerVerdict)], to member: NodeID, now: MonotonicTime
    ) {
        var writer = BreakerMessage.verdictsHead
        var told: [String] = []
        for (name, verdict) in verdicts {
            if writer.bytes.count + BreakerMessage.verdictMax > BreakerMessage.pageMax {
                ask(.verdicts(told, to: member), of: member, writer.bytes)
                writer = BreakerMessage.verdictsHead
                told = []
            }
            writer.append(name, verdict, now: now)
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
    package mutating func handleResponse(_ token: UInt64, _ payload: [UInt8]?, at moment: Moment) -> [Directive] {
        switch questions.removeValue(forKey: token) {
        case .reports(let reports):
            let answers = payload.flatMap { try? BreakerMessage.answers($0, now: moment.monotonic) } ?? []
            let changes = Dictionary(uniqueKeysWithValues: reports.map { ($0.name, $0.change) })
            for (name, _) in reports { entries[name]?.isAsking = false }
            for answer in answers {
                guard let change = changes[answer.name] else { continue }
                withEntry(answer.name) { $0.handleAnswer(answer, change: change, in: &$1, at: moment.monotonic) }
            }
        case .verdicts(let names, let member):
            guard payload != BreakerMessage.received, members[member] != nil else { break }
            for name in names where entries[name]?.owned != nil {
                entries[name]?.untold.insert(member)
                busy.insert(name)
            }
        case nil: break
        }
        return takeDirectives()
    }

    private mutating func handleAnswer(
        _ answer: BreakerAnswer, change: UInt64, in entry: inout BreakerEntry, at now: MonotonicTime
    ) {
        if answer.needsWhole { entry.markUnreported() } else { entry.confirm(change) }
        adoptVerdict(answer.verdict, in: &entry, at: now)
        guard entry.held.epoch == answer.verdict.epoch else { return }
        // Callers who wait need one, whenever it comes.
        if !answer.probes.isEmpty || entry.need == .ifFree { entry.need = .none }
        guard !answer.probes.isEmpty else { return }
        entry.probes.formUnion(answer.probes)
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
                _ = ensureEntry(report.name, at: moment.monotonic)
                let answer = withEntry(report.name) { core, entry in
                    core.serve(report, of: peer, now: theirs, in: &entry, at: moment, using: &random)
                }
                // Without room for the breaker, the answer is empty.
                writer.append(answer ?? BreakerAnswer(name: report.name), now: moment.monotonic)
            }
            return (writer.bytes, takeDirectives())
        case .verdicts(let verdicts):
            for (name, verdict) in verdicts where ensureEntry(name, at: moment.monotonic) {
                withEntry(name) { core, entry in
                    entry.usedAt = moment.monotonic
                    // An owner that has missed a newer verdict has to hear of it.
                    if verdict.epoch < entry.held.epoch { entry.markUnreported() }
                    core.adoptVerdict(verdict, in: &entry, at: moment.monotonic)
                }
                busy.insert(name)
            }
            return (BreakerMessage.received, takeDirectives())
        }
    }

    /// Takes in a report about a breaker that this node owns. `theirs`: the monotonic clock of `peer`.
    private mutating func serve(
        _ report: BreakerReport, of peer: PeerIdentity, now theirs: MonotonicTime, in entry: inout BreakerEntry,
        at moment: Moment, using random: inout some RandomNumberGenerator
    ) -> BreakerAnswer {
        var answer = BreakerAnswer(name: entry.name)
        guard var breaker = entry.owned else {
            // The two do not agree yet who is there.
            answer.verdict = entry.held
            answer.needsWhole = true
            return answer
        }

        breaker.adopt(report.held, entry.settings, at: moment, using: &random)
        if report.held.epoch == breaker.verdict.epoch {
            answer.needsWhole = !breaker.count(
                report.seconds, isWhole: report.isWhole, of: peer, now: theirs, at: moment)
            breaker.note(retryAt: report.retryAt, errorClass: report.errorClass)
            for probe in report.settled { breaker.settle(probe.number, probe.outcome) }
        }
        entry.owned = breaker
        entry.usedAt = moment.monotonic
        busy.insert(entry.name)
        update(&entry, at: moment, using: &random)

        guard var decided = entry.owned else { return answer }
        if report.need != .none {
            answer.probes = decided.grantProbes(
                to: peer, having: report.probes, isUrgent: report.need == .urgent, now: moment.monotonic)
            entry.owned = decided
            adoptVerdict(decided.verdict, in: &entry, at: moment.monotonic)
        }
        answer.verdict = decided.verdict
        return answer
    }
}
