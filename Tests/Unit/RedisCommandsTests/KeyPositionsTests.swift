import Reactor
import RedisCommands
import Testing

struct KeyPositionsTests {
    @Test(arguments: [
        (KeyPositions.counted(at: 1), "LMPOP 2 a b LEFT", [2, 3]), (.counted(at: 1), "ZUNION 3 a b", []),
        (.counted(at: 2), "BLMPOP 0 1 a LEFT", [3]), (.counted(at: 1), "ZUNION -1 a", []),
        (.destinationAndCounted, "ZUNIONSTORE d 2 a b WEIGHTS 1 2", [1, 3, 4]),
        (.allButLast, "BLPOP a b 0", [1, 2]), (.everySecond, "MSET a 1 b 2", [1, 3]), (.none, "PING", []),
        (.streams, "XREAD COUNT 1 STREAMS a b 0 0", [4, 5]), (.streams, "XREAD COUNT 1 a", []),
        (.streams, "XREADGROUP GROUP streams streams NOACK STREAMS a >", [6]),
        (.sortStore, "SORT a GET store BY store", [1]), (.sortStore, "SORT a STORE b LIMIT 0 1 STORE store", [1, 8]),
        (.geoStore(optionsFrom: 5), "GEORADIUSBYMEMBER a store 1 km", [1]),
        (.geoStore(optionsFrom: 5), "GEORADIUSBYMEMBER a m 1 km STORE store STOREDIST c", [1, 8]),
    ])
    func theWordsOfACallSayWhereItsKeysAre(positions: KeyPositions, call: String, indexes: [Int]) {
        let words = ArgumentList(call.split(separator: " ").map { Array($0.utf8) })
        let found = Array(positions.indexes(in: words.arguments))
        #expect(found == indexes)
    }
}
