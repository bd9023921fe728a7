import Glibc

/// A circle or a box around a point.
struct GeoArea {
    /// In metres.
    enum Shape {
        case circle(radius: Double)
        case box(width: Double, height: Double)
    }

    let centre: GeoPoint
    let shape: Shape

    /// The distance from the centre in metres, or nil for a point outside.
    func distance(to point: GeoPoint) -> Double? {
        switch shape {
        case .circle(let radius):
            let distance = centre.distance(to: point)
            return distance <= radius ? distance : nil
        case .box(let width, let height):
            // A box is as wide at every latitude.
            let level = GeoPoint(longitude: centre.longitude, latitude: point.latitude)
            guard level.distance(to: centre) <= height / 2, point.distance(to: level) <= width / 2 else { return nil }
            return centre.distance(to: point)
        }
    }

    /// Ascending ranges of scores that together cover the area: a few cells of a grid that suits its size.
    var scoreRanges: [Range<Double>] {
        let (across, along) = reach
        let share = max(across / 360, along / (2 * GeoPoint.latitudeMax))
        let bits = max(0, min(GeoPoint.bitCount, -Int(share.exponent)))
        let cells = 1 << bits
        func cell(_ degrees: Double, _ edge: Double) -> Int {
            Int(((degrees + edge) / (2 * edge) * Double(cells)).rounded(.down))
        }
        let south = max(0, min(cells - 1, cell(centre.latitude - along, GeoPoint.latitudeMax)))
        let north = min(cells - 1, cell(centre.latitude + along, GeoPoint.latitudeMax))
        var hashes = Set<UInt64>()
        for column in cell(centre.longitude - across, 180)...cell(centre.longitude + across, 180) {
            for row in south...north {
                hashes.insert(GeoPoint.interleaved(column: UInt64(column & (cells - 1)), row: UInt64(row)))
            }
        }
        let shift = UInt64(2 * (GeoPoint.bitCount - bits))
        // A point on the eastern or northern edge of the map has a 27th bit, and is in no cell.
        return hashes.sorted().map { Double($0 << shift)..<Double(($0 + 1) << shift) } + [0x1p52..<0x1p54]
    }

    /// The degrees of longitude and latitude by which a point inside can differ from the centre, rounded up.
    private var reach: (across: Double, along: Double) {
        let (halfWidth, halfHeight) =
            switch shape {
            case .circle(let radius): (radius, radius)
            case .box(let width, let height): (width / 2, height / 2)
            }
        let margin = 1e-6
        let along = min(180, halfHeight / GeoPoint.earthRadius / GeoPoint.radiansPerDegree) + margin
        // Meridians are closest at the latitude that is nearest to a pole.
        let narrowest = cos(min(abs(centre.latitude) + along, GeoPoint.latitudeMax) * GeoPoint.radiansPerDegree)
        let sine = sin(min(halfWidth / GeoPoint.earthRadius, .pi) / 2) / narrowest
        return (2 * asin(min(sine, 1)) / GeoPoint.radiansPerDegree + margin, along)
    }
}
