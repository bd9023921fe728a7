import Reactor

/// The words of GEOSEARCH, GEORADIUS and their relatives.
struct GeoRequest {
    struct Match {
        let rank: Int
        /// In the unit of the request.
        let distance: Double
    }

    private enum Origin {
        case member, coordinates
    }

    private var origin: Origin?
    /// Nil for a member of an absent key.
    private var centre: GeoPoint?
    private var shape: GeoArea.Shape?
    /// In metres.
    private var unit = 1.0
    /// Nil: in any order.
    private var isDescending: Bool?
    private var count: Int?
    private var takesAny = false
    private(set) var withDistance = false
    private(set) var withHash = false
    private(set) var withCoordinates = false
    /// The index of the key to store the result under.
    private(set) var destination: Int?
    private(set) var storesDistances = false

    init(
        _ form: GeoCommands.SearchForm, mayStore: Bool, _ arguments: Arguments, in set: SortedSetValue
    ) throws(CommandError) {
        var index: Int
        switch form {
        case .radius:
            centre = try GeoPoint(arguments, at: 2)
            try readCircle(arguments, at: 4)
            index = 6
        case .radiusByMember:
            try readMember(arguments[2], in: set)
            if set.count > 0 { try readCircle(arguments, at: 3) }
            index = 5
        case .search:
            destination = mayStore ? 1 : nil
            index = mayStore ? 3 : 2
        }
        while index < arguments.count {
            var words = try readCommonOption(arguments, at: index)
            if words == nil, form == .search { words = try readAreaOption(arguments, at: index, in: set) }
            if words == nil, mayStore { words = readStoreOption(arguments, at: index, namesKey: form != .search) }
            guard let words else { throw .syntax }
            index += words
        }
        try check(form, arguments)
    }

    /// Each of these returns the number of words that it has read, or nil if the option is not its own.
    private mutating func readCommonOption(_ arguments: Arguments, at index: Int) throws(CommandError) -> Int? {
        if arguments.has("withdist", at: index) {
            withDistance = true
        } else if arguments.has("withhash", at: index) {
            withHash = true
        } else if arguments.has("withcoord", at: index) {
            withCoordinates = true
        } else if arguments.has("any", at: index) {
            takesAny = true
        } else if arguments.has("asc", at: index) || arguments.has("desc", at: index) {
            isDescending = arguments.has("desc", at: index)
        } else {
            guard arguments.has("count", at: index), index + 1 < arguments.count else { return nil }
            let number = try arguments.integer(index + 1)
            guard number > 0 else { throw CommandError("ERR COUNT must be > 0") }
            count = Int(number)
            return 2
        }
        return 1
    }

    private mutating func readAreaOption(
        _ arguments: Arguments, at index: Int, in set: SortedSetValue
    ) throws(CommandError) -> Int? {
        let left = arguments.count - index - 1
        let isBox = if case .box? = shape { true } else { false }
        if arguments.has("frommember", at: index), left >= 1, origin != .coordinates {
            try readMember(arguments[index + 1], in: set)
            return 2
        }
        if arguments.has("fromlonlat", at: index), left >= 2, origin != .member {
            origin = .coordinates
            centre = try GeoPoint(arguments, at: index + 1)
            return 3
        }
        if arguments.has("byradius", at: index), left >= 2, !isBox {
            try readCircle(arguments, at: index + 1)
            return 3
        }
        guard arguments.has("bybox", at: index), left >= 3, shape == nil || isBox else { return nil }
        let width = try arguments.double(index + 1, CommandError("ERR need numeric width"))
        let height = try arguments.double(index + 2, CommandError("ERR need numeric height"))
        guard width >= 0, height >= 0 else { throw CommandError("ERR height or width cannot be negative") }
        unit = try arguments.unitOfLength(index + 3)
        shape = .box(width: width * unit, height: height * unit)
        return 4
    }

    private mutating func readStoreOption(_ arguments: Arguments, at index: Int, namesKey: Bool) -> Int? {
        let isDistance = arguments.has("storedist", at: index)
        if namesKey {
            guard isDistance || arguments.has("store", at: index), index + 1 < arguments.count else { return nil }
            destination = index + 1
        } else if !isDistance {
            return nil
        }
        storesDistances = isDistance
        return namesKey ? 2 : 1
    }

    private mutating func readMember(_ member: Span<UInt8>, in set: SortedSetValue) throws(CommandError) {
        origin = .member
        centre = set.point(of: member)
        guard centre != nil || set.count == 0 else { throw CommandError("ERR could not decode requested zset member") }
    }

    private mutating func readCircle(_ arguments: Arguments, at index: Int) throws(CommandError) {
        let radius = try arguments.double(index, CommandError("ERR need numeric radius"))
        guard radius >= 0 else { throw CommandError("ERR radius cannot be negative") }
        unit = try arguments.unitOfLength(index + 1)
        shape = .circle(radius: radius * unit)
    }

    private func check(_ form: GeoCommands.SearchForm, _ arguments: Arguments) throws(CommandError) {
        guard destination == nil || !(withDistance || withHash || withCoordinates) else {
            let subject = form == .search ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS"
            throw CommandError("ERR \(subject) is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
        }
        guard form != .search || origin != nil else {
            throw CommandError("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for \(arguments.text(0))")
        }
        guard form != .search || shape != nil else {
            throw CommandError("ERR exactly one of BYRADIUS and BYBOX can be specified for \(arguments.text(0))")
        }
        guard !takesAny || count != nil else { throw CommandError("ERR the ANY argument requires COUNT argument") }
    }

    func matches(in set: SortedSetValue) -> [Match] {
        guard let centre, let shape else { return [] }
        let area = GeoArea(centre: centre, shape: shape)
        let enough = takesAny ? count ?? .max : .max
        var matches: [Match] = []
        for scores in area.scoreRanges where matches.count < enough {
            var rank = set.rank(ofBits: Score.bits(scores.lowerBound))
            set.forEach(in: rank..<set.count) { _, score in
                guard score < scores.upperBound else { return false }
                if let distance = area.distance(to: GeoPoint(score: score)) {
                    matches.append(Match(rank: rank, distance: distance / unit))
                }
                rank += 1
                return matches.count < enough
            }
        }
        // A count without ANY asks for the nearest.
        if isDescending == true {
            matches.sort { $0.distance > $1.distance }
        } else if isDescending == false || (count != nil && !takesAny) {
            matches.sort { $0.distance < $1.distance }
        }
        return Array(matches.prefix(count ?? .max))
    }
}
