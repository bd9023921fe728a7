import TestSupport
import Testing

@testable import JobEngine

/// The checksums come from released machines. A log replays by the rules of its time, so never edit one.
struct MachineVersionTests {
    @Test(
        arguments: [
            (6, 1, 13_977_461_025_490_500_625), (6, 2, 2_312_089_996_326_944_598), (6, 4, 5_727_987_736_871_524_178),
            (7, 1, 5_888_111_229_286_022_578), (7, 2, 4_695_248_808_607_981_128), (7, 3, 6_957_983_397_377_880_455),
            (7, 4, 1_784_396_624_576_635_698), (7, 5, 2_272_963_203_880_424_304), (7, 6, 8_707_735_202_581_447_227),
            (2, 1, 12_281_197_697_214_312_626), (2, 2, 4_387_438_155_732_360_993), (2, 4, 739_146_835_045_706_961),
            (3, 1, 570_819_110_287_308_724), (3, 2, 2_312_089_996_326_944_598), (3, 4, 5_727_987_736_871_524_178),
            (5, 4, 5_727_987_736_871_524_178), (5, 5, 12_630_021_764_161_700_931), (5, 6, 4_372_486_522_753_666_359),
            (8, 1, 13_140_612_962_558_296_956), (8, 2, 3_333_776_977_011_558_195), (8, 4, 8_026_735_309_446_666_388),
            (9, 1, 13_140_612_962_558_296_956), (9, 2, 3_333_776_977_011_558_195), (9, 4, 8_026_735_309_446_666_388),
            (10, 1, 16_189_021_600_831_651_593), (10, 2, 5_488_893_600_624_491_394), (10, 4, 3_236_733_063_109_989_672),
        ] as [(Int, UInt64, UInt64)])
    func anOlderVersionAppliesEntriesAsItAlwaysHas(version: Int, seed: UInt64, checksum: UInt64) throws {
        let run = try TurnRun(seed: seed, version: version, isChecked: false)
        try run.mix(steps: 500)
        let found = try run.jobs.machine.checksum(from: .lowest).value
        #expect(found == checksum)
    }

    @Test(
        arguments: [
            (2, 3, 1, 11_322_868_148_903_482_179), (2, 3, 2, 12_736_839_936_129_955_014),
            (2, 9, 1, 14_861_762_780_065_809_213), (2, 9, 2, 7_867_824_138_109_845_957),
            (3, 6, 1, 13_875_739_124_486_152), (3, 6, 2, 2_312_089_996_326_944_598),
            (5, 9, 1, 5_494_451_470_645_837_880), (5, 9, 2, 16_265_982_405_236_426_848),
            (6, 7, 11, 4_533_821_925_151_871_472), (6, 7, 36, 18_092_711_640_400_132_127),
            (6, 9, 11, 2_492_907_284_093_311_647), (6, 9, 36, 3_058_585_601_430_690_239),
            (6, 10, 11, 3_360_176_345_234_715_572), (6, 10, 36, 2_310_930_643_722_150_413),
            (7, 8, 59, 7_962_044_314_894_276_118), (7, 8, 12, 3_418_907_405_521_644_691),
            (8, 10, 23, 17_507_026_742_309_692_197), (8, 10, 14, 8_771_565_666_206_443_662),
            (9, 10, 23, 17_507_026_742_309_692_197), (9, 10, 14, 8_771_565_666_206_443_662),
        ] as [(Int, Int, UInt64, UInt64)])
    func anUpgradeInTheMiddleOfALogHasItsOldEffect(old: Int, new: Int, seed: UInt64, checksum: UInt64) throws {
        let found = try checksumOfUpgrade(from: old, to: new, seed: seed)
        #expect(found == checksum)
    }

    /// Nil if no job came to be held at the front, which can happen from version 6 on.
    private func checksumOfUpgrade(from old: Int, to new: Int, seed: UInt64) throws -> UInt64? {
        let run = try TurnRun(seed: seed, version: old, isChecked: false)
        try run.mix(steps: 50)
        for _ in 0..<300 where try !run.hasHeldJobAtFront { try run.mix(steps: 1) }
        guard try old < 6 || run.hasHeldJobAtFront else { return nil }

        try run.jobs.upgradeMachine(to: new)
        try run.mix(steps: 150)
        return try run.jobs.machine.checksum(from: .lowest).value
    }
}
