import Cluster
import Reactor
import TestSupport
import Testing

@testable import Replication

struct RecordBudgetTests {
    private let partitions = (0..<40).map { PartitionID(rawValue: $0) }

    private func bench(recordBytes: @escaping (Int) -> Int) -> ForwarderBench {
        let bench = ForwarderBench()
        for partition in partitions { bench.setRoute(.execute, of: partition) }
        bench.runsAtOnce = recordBytes
        return bench
    }

    @Test func loopsShareTheBudget() {
        #expect([1, 2, 8, 64].map { RecordBudget(loopCount: $0).bytesMax >> 20 } == [8, 4, 1, 1])
    }

    @Test func partitionsTakeTurnsAndPeersKeepTheirPlaces() {
        let bench = bench { _ in 9 << 20 }
        #expect(bench.begin(partitions[0], isChange: true) == [.execute(1)])
        for index in [0, 0, 0, 7, 3, 7] { #expect(bench.begin(partitions[index], isChange: true, hops: 1).isEmpty) }
        #expect(bench.tick(after: 2 * Forwarder.Limits.parkTime).isEmpty)
        var running = 1
        for next in [2, 5, 6, 3, 7, 4] {
            #expect(bench.end(running, .held(copies: 2)).dropFirst() == [.execute(next)])
            running = next
        }
    }

    @Test func aWriteThatAwaitsAMissingCopyBlocksOthersForASecond() {
        let bench = bench { _ in 9 << 20 }
        _ = bench.begin(partitions[0], isChange: true)
        #expect(bench.begin(partitions[1], isChange: true).isEmpty)
        #expect(bench.begin(partitions[2], isRead: true).contains(.execute(3)))
        #expect(bench.tick(after: 999).isEmpty)
        #expect(bench.tick(after: 1) == [.execute(2)])
    }

    @Test func aChangeThatWasParkedThroughAStallDoesNotBegin() {
        let bench = bench { _ in 9 << 20 }
        _ = bench.begin(partitions[0], isChange: true)
        _ = bench.begin(partitions[0], isChange: true)
        bench.isStale = true
        #expect(bench.tick(after: 3_500) == [.finish(2, .stale)])
    }

    @Test(arguments: 1...10 as ClosedRange<UInt64>) func anyEndingReturnsItsBytes(seed: UInt64) {
        var random = SeededRandom(seed: seed)
        let largest = 3 << 20
        let sizes = (0...600).map { _ in Int.random(in: 0...largest, using: &random) }
        let bench = bench { sizes[$0] }
        var (homes, running, ended) = ([0], Set<Int>(), Set<Int>())
        var (begun, latest) = (Set<Int>(), [Int: Int]())

        func note(_ events: [ForwarderBench.Event]) {
            for case .execute(let name) in events {
                running.insert(name)
                guard begun.insert(name).inserted else { continue }
                #expect(name > latest[homes[name], default: 0])
                latest[homes[name]] = name
            }
            for case .finish(let name, _) in events {
                running.remove(name)
                ended.insert(name)
            }
            #expect((0...bench.forwarder.records.bytesMax + largest).contains(bench.forwarder.records.bytes))
        }

        var patient = Set<Int>()
        for _ in 0..<100_000 where ended.count < 600 {
            let draw = Int.random(in: 0..<10, using: &random)
            if draw < 5, homes.count <= 600 {
                let isPatient = Int.random(in: 0..<5, using: &random) > 0
                if isPatient { patient.insert(homes.count) }
                homes.append(Int.random(in: partitions.indices, using: &random))
                let hops = UInt8.random(in: 0...1, using: &random)
                note(bench.begin(partitions[homes.last!], isChange: true, hops: hops, time: isPatient ? 5_000 : 1_000))
            } else if draw < 9, let name = running.sorted().randomElement(using: &random) {
                running.remove(name)
                let ends: [WriteEnd] = [
                    .held(copies: 2), .held(copies: 1), .refused(.notEnoughCopies), .refused(.primaryEpochLost),
                ]
                note(bench.end(name, ends.randomElement(using: &random)!))
            } else {
                note(bench.tick(after: 15))
            }
        }
        #expect(ended.count == 600 && bench.forwarder.isEmpty)
        #expect(begun.isSuperset(of: patient))
    }
}
