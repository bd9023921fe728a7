import Glibc
import Reactor

/// A place on Earth, in degrees.
///
/// A geospatial index is a sorted set, as in Redis. A score is a geohash: 26 bits each of longitude and latitude,
/// interleaved with the longitude first. So every cell of a coarser grid is one range of scores.
struct GeoPoint {
    static let bitCount = 26
    /// The edge of the Web Mercator map.
    static let latitudeMax = 85.051_128_78
    /// In metres. Redis' value, so that distances agree.
    static let earthRadius = 6_372_797.560_856
    static let radiansPerDegree = Double.pi / 180

    let longitude: Double
    let latitude: Double

    init(longitude: Double, latitude: Double) {
        self.longitude = longitude
        self.latitude = latitude
    }

    /// Reads the longitude at `index` and the latitude behind it.
    init(_ arguments: Arguments, at index: Int) throws(CommandError) {
        longitude = try arguments.double(index)
        latitude = try arguments.double(index + 1)
        guard abs(longitude) <= 180, abs(latitude) <= Self.latitudeMax else {
            throw CommandError("ERR invalid longitude,latitude pair \(longitude.fixed(6)),\(latitude.fixed(6))")
        }
    }

    /// The centre of a score's cell.
    init(score: Double) {
        let hash = Self.hash(of: score)
        func centre(_ cell: UInt64, _ edge: Double) -> Double {
            let cells = Double(1 << Self.bitCount)
            let low = -edge + Double(cell) / cells * (2 * edge)
            let high = -edge + Double(cell + 1) / cells * (2 * edge)
            return min((low + high) / 2, edge)
        }
        self.init(longitude: centre(Self.gather(hash >> 1), 180), latitude: centre(Self.gather(hash), Self.latitudeMax))
    }

    /// ZADD can store any score.
    static func hash(of score: Double) -> UInt64 { UInt64(min(max(score, 0), 0x1p62)) }

    var score: Double { Double(hash(latitudeMax: Self.latitudeMax)) }

    /// The standard geohash, whose latitudes reach the poles. The eleventh character is always 0.
    var text: [UInt8] {
        let hash = hash(latitudeMax: 90)
        let alphabet = Array("0123456789bcdefghjkmnpqrstuvwxyz".utf8)
        return (1...10).map { alphabet[Int(hash >> UInt64(52 - 5 * $0) & 0x1F)] } + [alphabet[0]]
    }

    var reply: Reply { .array([.double(longitude), .double(latitude)]) }

    /// In metres, by the haversine formula.
    func distance(to other: GeoPoint) -> Double {
        let across = sin((other.longitude * Self.radiansPerDegree - longitude * Self.radiansPerDegree) / 2)
        let from = latitude * Self.radiansPerDegree
        let to = other.latitude * Self.radiansPerDegree
        guard across != 0 else { return Self.earthRadius * abs(to - from) }
        let along = sin((to - from) / 2)
        let haversine = along * along + cos(from) * cos(to) * across * across
        return 2 * Self.earthRadius * asin(min(haversine.squareRoot(), 1))
    }

    static func interleaved(column: UInt64, row: UInt64) -> UInt64 { spread(column) << 1 | spread(row) }

    private func hash(latitudeMax: Double) -> UInt64 {
        let cells = Double(1 << Self.bitCount)
        return Self.interleaved(
            column: UInt64((longitude + 180) / 360 * cells),
            row: UInt64((latitude + latitudeMax) / (2 * latitudeMax) * cells))
    }

    /// Moves bit n to bit 2n.
    private static func spread(_ number: UInt64) -> UInt64 {
        var bits = (number | number << 16) & 0x0000_FFFF_0000_FFFF
        bits = (bits | bits << 8) & 0x00FF_00FF_00FF_00FF
        bits = (bits | bits << 4) & 0x0F0F_0F0F_0F0F_0F0F
        bits = (bits | bits << 2) & 0x3333_3333_3333_3333
        return (bits | bits << 1) & 0x5555_5555_5555_5555
    }

    /// Moves bit 2n to bit n.
    private static func gather(_ number: UInt64) -> UInt64 {
        var bits = number & 0x5555_5555_5555_5555
        bits = (bits | bits >> 1) & 0x3333_3333_3333_3333
        bits = (bits | bits >> 2) & 0x0F0F_0F0F_0F0F_0F0F
        bits = (bits | bits >> 4) & 0x00FF_00FF_00FF_00FF
        bits = (bits | bits >> 8) & 0x0000_FFFF_0000_FFFF
        return (bits | bits >> 16) & 0xFFFF_FFFF
    }
}

extension Double {
    /// With so many digits behind the point, as C prints it.
    func fixed(_ digits: Int32) -> String {
        // The greatest double has 309 digits before the point.
        let capacity = 320 + Int(digits)
        return unsafe withUnsafeTemporaryAllocation(of: CChar.self, capacity: capacity) { buffer in
            _ = unsafe withVaList([digits, self]) { unsafe vsnprintf(buffer.baseAddress, capacity, "%.*f", $0) }
            return unsafe String(cString: buffer.baseAddress!)
        }
    }
}
