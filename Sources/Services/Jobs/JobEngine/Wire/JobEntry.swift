package import Cluster
package import Reactor

/// A change of a partition's jobs as it is sent to its leader, and later kept in its log (job rule: stable formats):
///
///     entry  format 1 | kind 1 | time 8 | id 16 | length 4 | fields
///
/// A kind never changes: another layout is another kind. Tests/Corpus/jobs has one of each kind, which every release
/// must read.
package struct JobEntry: Hashable, Sendable {
    /// By the leader's clock (job rule: log time); 0 until it has arrived there.
    package var time: WallTime
    /// Nil if the request is safe to repeat.
    package var id: WriteID?
    package var command: JobCommand

    static let format: UInt8 = 1
    /// The kinds of the entries that upgrade a file's machine version (job rule: machine versions). They have no other
    /// content.
    private static let upgradeKinds: [MachineVersion: UInt8] = [
        .automation: 11, .summedSteps: 21, .strictTurns: 23, .strictOrder: 25, .families: 26, .fairTurns: 31,
        .safeDefaults: 32, .gates: 36, .overrides: 41,
    ]
    static let kindMax: UInt8 = 42
    private static let noID = WriteID(high: 0, low: 0)

    enum Kind: UInt8 {
        case enqueue = 1
        case lease = 2
        case settle = 3
        case cancel = 4
        case retry = 5
        case configure = 6
        case purge = 7
        case redrive = 8
        // 9 to 11 are `JobTick`, `JobRewind` and `upgradeMachine`.
        case enqueueWithPlans = 12
        case setRules = 13
        case schedule = 14
        case fire = 15
        case removeDead = 16
        case resume = 17
        case durable = 18
        case many = 19
        case step = 20
        // 21 is `upgradeSteps`.
        case waitForAny = 22
        // 23 is `upgradeTurns`.
        case retryIf = 24
        // 25 and 26 are `upgradeOrder` and `upgradeFamilies`.
        case enqueueDebounced = 27
        case spawn = 28
        case join = 29
        case deleteQueue = 30
        // 31 and 32 upgrade the machine to versions 10 and 11.
        case retrySparing = 33
        case redriveSparing = 34
        case retryFrom = 35
        // 36 upgrades the machine to version 12.
        case cancelForced = 37
        case manyWithPlans = 38
        case fence = 39
        case edit = 40
        // 41 upgrades the machine to version 13.
        case setKey = 42
    }

    package init(_ command: JobCommand, id: WriteID? = nil, time: WallTime = .zero) {
        precondition(id != Self.noID, "an id of zeros stands for none")
        self.command = command
        self.id = id
        self.time = time
    }

    package var bytes: [UInt8] {
        var writer = WireWriter(capacity: command.byteCount)
        write(to: &writer)
        return writer.bytes
    }

    package func write(to writer: inout WireWriter) {
        writer.appendNumbers {
            $0.append(Self.format)
            $0.append(command.kind.rawValue)
            $0.append(time)
            $0.append((id ?? Self.noID).high)
            $0.append((id ?? Self.noID).low)
        }
        writer.append(sized: command.write)
    }

    package init(reading bytes: Span<UInt8>) throws(WireError) {
        var reader = WireReader(bytes)
        guard try reader.number(UInt8.self) == Self.format else { throw .invalid }
        let kind = try reader.word(Kind.self)
        time = try reader.time()
        let id = WriteID(high: try reader.number(), low: try reader.number())
        self.id = id == Self.noID ? nil : id
        let length = Int(try reader.number(UInt32.self))
        guard length == reader.remaining else { throw length > reader.remaining ? .truncated : .trailing }
        command = try JobCommand(kind, reading: &reader)
        guard command.kind == kind else { throw .invalid }
        try reader.finish()
    }
}

extension JobCommand {
    fileprivate var kind: JobEntry.Kind {
        switch self {
        case .enqueue: !needsAutomation ? .enqueue : needsFamilies ? .enqueueDebounced : .enqueueWithPlans
        case .lease: .lease
        case .settle: .settle
        case .cancel(_, let isForced): isForced ? .cancelForced : .cancel
        case .retry(_, _, _, from: .some): .retryFrom
        case .retry(_, let seen, let spares, from: nil): spares ? .retrySparing : seen == nil ? .retry : .retryIf
        case .configure: .configure
        case .purge: .purge
        case .redrive(_, _, _, let spares): spares ? .redriveSparing : .redrive
        case .setRules: .setRules
        case .schedule: .schedule
        case .fire: .fire
        case .removeDead: .removeDead
        case .resume: .resume
        case .durable: .durable
        case .many(let requests): requests.contains(where: \.needsAutomation) ? .manyWithPlans : .many
        case .step(let request) where request.concernsChildren: request.isJoin ? .join : .spawn
        case .step(let request): request.events.isEmpty ? .step : .waitForAny
        case .deleteQueue: .deleteQueue
        case .fence: .fence
        case .edit: .edit
        case .setKey: .setKey
        }
    }

    fileprivate func write(to writer: inout WireWriter) {
        switch self {
        case .enqueue(let request):
            request.write(to: &writer)
            if needsAutomation { request.writePlans(to: &writer) }
        case .lease(let request): request.write(to: &writer)
        case .settle(let settlements): writer.append(list: settlements) { $1.write(to: &$0) }
        case .cancel(let id, _): writer.append(id.rawValue)
        case .retry(let id, let seen, let spares, let step):
            writer.append(id.rawValue)
            if spares || step != nil { writer.append(seen != nil) }
            seen?.write(to: &writer)
            guard let step else { return }
            writer.append(spares)
            writer.append(text: step)
        case .configure(let queue, let change):
            writer.append(text: queue)
            writer.append(optional: change.isPaused) { $0.append($1) }
            writer.append(optional: change.retention) { $1.write(to: &$0) }
        case .purge(let queue, let states):
            writer.append(text: queue)
            writer.append(list: states) { $0.append($1.rawValue) }
        case .redrive(let queue, let type, let max, _):
            writer.append(text: queue)
            writer.append(optional: type) { $0.append(text: $1) }
            writer.append(count: max)
        case .setRules(let queue, let change):
            writer.append(text: queue)
            change.values.write(to: &writer)
            writer.append(list: change.members) { $0.append($1.rawValue) }
        case .schedule(let request): request.write(to: &writer)
        case .fire(let firings): writer.append(list: firings) { $1.write(to: &$0) }
        case .removeDead(let ids): writer.append(list: ids) { $0.append($1.rawValue) }
        case .resume: break
        case .deleteQueue(let queue): writer.append(text: queue)
        case .fence(let key, let closes):
            writer.append(text: key)
            writer.append(closes)
        case .edit(let edit): edit.write(to: &writer)
        case .setKey(let change): change.write(to: &writer)
        case .durable(let call): call.write(to: &writer)
        case .step(let request): request.write(to: &writer)
        case .many(let requests):
            writer.append(list: requests) { $1.write(to: &$0) }
            if kind == .manyWithPlans { for request in requests { request.writePlans(to: &writer) } }
        }
    }

    fileprivate init(_ kind: JobEntry.Kind, reading reader: inout WireReader) throws(WireError) {
        switch kind {
        case .enqueue: self = .enqueue(try EnqueueRequest(reading: &reader))
        case .lease: self = .lease(try LeaseRequest(reading: &reader))
        case .settle:
            self = .settle(
                try reader.list(max: JobLimits.jobsPerEntryMax) { reader throws(WireError) in
                    try Settlement(reading: &reader)
                })
        case .cancel, .cancelForced: self = .cancel(try reader.jobID(), isForced: kind == .cancelForced)
        case .retry: self = .retry(try reader.jobID())
        case .retryIf: self = .retry(try reader.jobID(), if: try SeenState(reading: &reader))
        case .retrySparing:
            self = .retry(try reader.jobID(), if: try reader.optional(SeenState.init(reading:)), spares: true)
        case .retryFrom:
            self = .retry(
                try reader.jobID(), if: try reader.optional(SeenState.init(reading:)), spares: try reader.flag(),
                from: try reader.text())
        case .configure:
            let queue = try reader.text()
            var change = QueueChange()
            change.isPaused = try reader.optional { reader throws(WireError) in try reader.flag() }
            change.retention = try reader.optional { reader throws(WireError) in try JobRetention(reading: &reader) }
            self = .configure(queue: queue, change)
        case .purge:
            let queue = try reader.text()
            let states = try reader.list(max: JobState.allCases.count) { reader throws(WireError) in
                try reader.state()
            }
            self = .purge(queue: queue, states: states)
        case .redrive, .redriveSparing:
            let queue = try reader.text()
            let type = try reader.optionalText()
            self = .redrive(queue: queue, type: type, max: try reader.count(), spares: kind == .redriveSparing)
        case .enqueueWithPlans, .enqueueDebounced:
            var request = try EnqueueRequest(reading: &reader)
            try request.readPlans(&reader)
            self = .enqueue(request)
        case .setRules:
            let queue = try reader.text()
            let values = try QueueRules(reading: &reader)
            let members = try reader.list(max: RulesChange.Member.allCases.count) { reader throws(WireError) in
                try reader.word(RulesChange.Member.self)
            }
            self = .setRules(queue: queue, RulesChange(values, members))
        case .schedule: self = .schedule(try ScheduleRequest(reading: &reader))
        case .fire: self = .fire(try reader.list(max: JobLimits.jobsPerEntryMax, Firing.init(reading:)))
        case .removeDead:
            self = .removeDead(
                try reader.list(max: JobLimits.jobsPerEntryMax) { reader throws(WireError) in try reader.jobID() })
        case .resume: self = .resume
        case .durable: self = .durable(try DurableLogCall(reading: &reader, isChange: true))
        case .step, .spawn: self = .step(try StepRequest(reading: &reader, hasEvents: false))
        case .waitForAny, .join: self = .step(try StepRequest(reading: &reader, hasEvents: true))
        case .deleteQueue: self = .deleteQueue(try reader.text())
        case .fence: self = .fence(key: try reader.text(), closes: try reader.flag())
        case .edit: self = .edit(try JobEdit(reading: &reader))
        case .setKey: self = .setKey(try KeyChange(reading: &reader))
        case .many, .manyWithPlans:
            var requests = try reader.list(max: JobLimits.jobsPerEntryMax, EnqueueRequest.init(reading:))
            for index in requests.indices where kind == .manyWithPlans { try requests[index].readPlans(&reader) }
            self = .many(requests)
        }
    }
}

extension JobEntry {
    static func upgradeMachine(to machineVersion: MachineVersion) -> [UInt8] {
        guard let kind = upgradeKinds[machineVersion] else {
            preconditionFailure("no entry upgrades to \(machineVersion)")
        }
        return [format, kind]
    }

    /// Nil for any other entry.
    static func machineVersion(upgradedBy bytes: [UInt8]) -> MachineVersion? {
        bytes.count == 2 && bytes[0] == format ? upgradeKinds.first { $0.value == bytes[1] }?.key : nil
    }
}
