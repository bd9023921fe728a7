// swift-tools-version: 6.2
import PackageDescription

/// What every Swift target is compiled with.
let strict: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .strictMemorySafety(),
    .treatAllWarnings(as: .error),
    // `@_lifetime`: a Span handed out by a type of our own lives no longer than its owner.
    .enableExperimentalFeature("Lifetimes"),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]

/// What tests test is optimised in a release build, as it is shipped; to optimise the tests takes longer than it saves.
let test: [SwiftSetting] = strict + [.unsafeFlags(["-Onone"], .when(configuration: .release))]

/// These functions of the tests stand in for the system's, so that SQLite meets disks that fail.
let failingDisks: [LinkerSetting] = [
    .unsafeFlags([
        "-Xlinker", "--export-dynamic-symbol=fdatasync", "-Xlinker", "--export-dynamic-symbol=pwrite64",
    ])
]

/// The program runs where no Swift is. `--static-swift-stdlib` would do the same, but also compiles every module in
/// another way, so that tests could not share them. Other libraries are the system's, unless they lie in ../lib/tribe
/// beside the program, as in the archive that scripts/package makes: an RPATH, and no RUNPATH, is for the libraries of
/// libraries too.
let standalone: [LinkerSetting] = [
    .unsafeFlags(
        [
            "-static-stdlib", "-lFoundationEssentials", "-l_FoundationCShims", "-l_FoundationCollections",
            "-lCoreFoundation", "-l_FoundationICU", "-lswiftSynchronization", "-lstdc++",
            "-Xlinker", "-rpath", "-Xlinker", "$ORIGIN/../lib/tribe", "-Xlinker", "--disable-new-dtags",
        ], .when(configuration: .release))
]

let package = Package(
    name: "tribe",
    products: [.executable(name: "tribe", targets: ["Tribe"])],
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
    ],
    targets: [
        .systemLibrary(name: "CLibuv", pkgConfig: "libuv", providers: [.apt(["libuv1-dev"])]),
        .systemLibrary(name: "CHTTPParser", providers: [.apt(["libhttp-parser-dev"])]),
        .systemLibrary(name: "CXXHash", pkgConfig: "libxxhash", providers: [.apt(["libxxhash-dev"])]),
        .systemLibrary(name: "COpenSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(name: "CCURL", pkgConfig: "libcurl", providers: [.apt(["libcurl4-openssl-dev"])]),
        .systemLibrary(name: "CSQLite", pkgConfig: "sqlite3", providers: [.apt(["libsqlite3-dev"])]),
        // Debian's liblua5.1-0-dev, and the C between it and Swift.
        .target(name: "CLua", linkerSettings: [.linkedLibrary("lua5.1")]),
        .target(name: "CAssets"),
        .target(
            name: "Reactor",
            dependencies: [
                "CLibuv", "CHTTPParser", "CXXHash", "COpenSSL", "CCURL", "CSQLite", "CLua", "CAssets",
                .product(name: "DequeModule", package: "swift-collections"),
            ],
            swiftSettings: strict),
        .target(
            name: "Cluster",
            dependencies: [
                "Reactor",
                .product(name: "DequeModule", package: "swift-collections"),
                .product(name: "HeapModule", package: "swift-collections"),
            ],
            swiftSettings: strict),
        .target(
            name: "Services",
            dependencies: [
                "Cluster", "Reactor",
                .product(name: "DequeModule", package: "swift-collections"),
                .product(name: "HeapModule", package: "swift-collections"),
            ],
            swiftSettings: strict),
        .target(
            name: "Node",
            dependencies: [
                "Services", "Cluster", "Reactor",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "Histogram", package: "hdrhistogram-swift"),
            ],
            // Embedded by CAssets.
            exclude: ["Web/Page"],
            swiftSettings: strict),
        .executableTarget(name: "Tribe", dependencies: ["Node"], swiftSettings: strict, linkerSettings: standalone),
        .target(name: "TestSupport", path: "Tests/TestSupport", swiftSettings: strict),
        .target(
            name: "Simulator",
            dependencies: [
                "Services", "Cluster", "Reactor", "TestSupport",
                .product(name: "DequeModule", package: "swift-collections"),
                .product(name: "HeapModule", package: "swift-collections"),
            ],
            path: "Tests/Simulator",
            swiftSettings: strict),
        .executableTarget(
            name: "Simulate",
            dependencies: [
                "Simulator",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ],
            path: "Tests/Simulate",
            swiftSettings: strict),
        .testTarget(name: "ReactorTests", dependencies: ["Reactor", "TestSupport"], swiftSettings: test),
        .testTarget(
            name: "ClusterTests",
            dependencies: ["Cluster", "Simulator", "TestSupport"],
            exclude: ["Vectors"],
            swiftSettings: test),
        .testTarget(
            name: "SimulatorTests",
            dependencies: ["Simulator", "Cluster", "TestSupport"],
            swiftSettings: test),
        .testTarget(
            name: "ServicesTests",
            dependencies: ["Services", "TestSupport"],
            swiftSettings: test,
            linkerSettings: failingDisks),
        .testTarget(name: "NodeTests", dependencies: ["Node", "TestSupport"], swiftSettings: test),
    ]
)

// libFuzzer brings its own main, which breaks a plain build: these targets exist only when TRIBE_FUZZ is set.
//
//     TRIBE_FUZZ=1 swift build -c release --sanitize=fuzzer --sanitize=address --scratch-path .build-fuzz \
//         --product FuzzHTTPGate
//     mkdir -p .build-fuzz/corpus
//     .build-fuzz/release/FuzzHTTPGate -runs=10000000 -max_len=1024 .build-fuzz/corpus \
//         Tests/Corpus/http/valid Tests/Corpus/http/smuggling
if Context.environment["TRIBE_FUZZ"] != nil {
    func fuzz(_ name: String) -> Target {
        .executableTarget(
            name: "Fuzz\(name)",
            dependencies: ["Cluster", "Reactor"],
            path: "Tests/Fuzz/\(name)",
            swiftSettings: strict + [.unsafeFlags(["-parse-as-library"])])
    }
    package.targets += [fuzz("Frames"), fuzz("HTTPGate"), fuzz("JSON"), fuzz("RESP")]
    // Of several `-sanitize` flags the compiler obeys the last, and the package manager passes them in random order:
    // one flag that names both comes behind them.
    for target in package.targets where target.type == .regular || target.type == .executable {
        target.swiftSettings = (target.swiftSettings ?? []) + [.unsafeFlags(["-sanitize=fuzzer,address"])]
    }
}
