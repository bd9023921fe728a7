import CacheEngine
import Reactor
import Web

extension HTTPExchange {
    func respond(_ failure: CacheError) {
        respond(Problem(failure))
    }
}

extension Problem {
    init(_ failure: CacheError) {
        switch failure {
        case .tooLarge:
            self.init(.outOfMemory, "The entry is larger than the whole cache.")
        case .full, .crowded, .noAddressSpace:
            self.init(.outOfMemory, "The cache is full and could not make room for this entry.")
        case .diskShort:
            self.init(.outOfMemory, "The disk of this durable database is nearly full.")
        case .notAnInteger:
            self.init(.notAnInteger, "The value is not the decimal text of a 64-bit integer.")
        case .wrongKind:
            self.init(.wrongType, "The key holds a hash, list, set, sorted set or stream. Use Redis commands for it.")
        case .hashTaken:
            self.init(.invalidKey, "Another key has the same hash as this one. Use another name.")
        case .overflow:
            self.init(.integerOverflow, "The result does not fit into 64 bits. The value was not changed.")
        }
    }
}
