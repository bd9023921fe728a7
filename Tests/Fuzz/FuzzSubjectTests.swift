import Foundation
import Testing

struct FuzzSubjectTests {
    private func corpus(of name: String) throws -> [[UInt8]] {
        let folder = URL(filePath: #filePath).deletingLastPathComponent().appending(path: "../Corpus/\(name)")
        guard FileManager.default.fileExists(atPath: folder.path()) else { return [] }
        return try FileManager.default.subpathsOfDirectory(atPath: folder.path())
            .map { folder.appending(path: $0) }
            .filter { try $0.resourceValues(forKeys: [.isRegularFileKey]).isRegularFile == true }
            .map { Array(try Data(contentsOf: $0)) }
    }

    /// A seed that is refused would leave the fuzzer at the parser's first checks.
    @Test(arguments: FuzzSubjects.all.map { $0.name })
    func aSubjectAcceptsItsSeedsAndSurvivesItsCorpus(_ name: String) throws {
        let type = try #require(FuzzSubjects.named(name))
        let subject = try type.init()
        for (number, seed) in subject.seeds.enumerated() {
            let isUsable = seed.count <= type.lengthMax && subject.run(seed)
            #expect(isUsable, "seed \(number)")
        }
        let accepted = try corpus(of: name).count(where: subject.run) + subject.seeds.count
        #expect(accepted > 0)
    }
}
