import Testing

@testable import Reactor

struct SystemCertificatesTests {
    @Test(arguments: ["/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"])
    func theBundleOfAnotherDistributionIsFound(path: String) {
        #expect(SystemCertificates.file(named: nil) { $0 == path } == path)
        #expect(SystemCertificates.file(named: "") { $0 == path } == path)
    }

    @Test func aNamedFileWinsEvenIfItIsMissing() {
        #expect(SystemCertificates.file(named: "/own.pem") { $0 != "/own.pem" } == "/own.pem")
    }
}
