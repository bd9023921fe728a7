import Foundation
import Testing

struct RaftTranscriptTests {
    @Test(arguments: ["figure-6", "figure-7", "figure-8", "figure-8e"]) func figuresOfThePaperComeOutAsDrawn(
        name: String
    ) throws {
        let text = try String(contentsOf: RaftPlayer.url(name), encoding: .utf8)
        var player = RaftPlayer()
        let played = player.play(text)
        guard played != text else { return }
        try played.write(to: RaftPlayer.url(name), atomically: true, encoding: .utf8)
        Issue.record("\(name).txt was written anew: read the difference")
    }
}
