import Foundation
import Reactor
import Testing

/// This target also links the assets into the program of all unit tests, so `TEST_TARGETS` never leaves it out.
struct AssetTests {
    private static let root = URL(filePath: #filePath).appending(path: "../../../..").standardized.path()

    @Test func theTableListsEveryFileOfTheDashboard() throws {
        let paths = try FileManager.default.subpathsOfDirectory(atPath: "\(Self.root)/Sources/Node/Dashboard")
        let files = paths.filter { $0.contains(".") && !$0.hasPrefix(".") }.map { "page/\($0)" }
        #expect(Assets.names.filter { $0.hasPrefix("page/") }.sorted() == files.sorted())
    }

    @Test(arguments: Assets.names)
    func anAssetHasTheBytesOfItsFile(name: String) throws {
        let client = name.hasSuffix(".whl") ? "python" : "typescript"
        let path =
            name.hasPrefix("page/") ? "Sources/Node/Dashboard/\(name.dropFirst(5))" : "clients/\(client)/dist/\(name)"
        let file = try Data(contentsOf: URL(filePath: "\(Self.root)/\(path)"))
        #expect(Assets.bytes(of: name).elementsEqual(file))
    }
}
