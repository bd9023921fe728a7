import Reactor

/// Shows on standard error how far a long command is: in one line on a terminal, else in a new line now and then.
final class ProgressLine {
    private let isTerminal = HostProcess.isTerminal(descriptor: 2)
    private var shownAt = HostProcess.monotonicMilliseconds

    func show(_ text: @autoclosure () -> String) {
        guard HostProcess.monotonicMilliseconds >= shownAt + (isTerminal ? 100 : 5_000) else { return }
        shownAt = HostProcess.monotonicMilliseconds
        HostProcess.writeToStandardError(isTerminal ? "\r\(text())\u{1B}[K" : "\(text())\n")
    }

    func end() { if isTerminal { HostProcess.writeToStandardError("\r\u{1B}[K") } }
}
