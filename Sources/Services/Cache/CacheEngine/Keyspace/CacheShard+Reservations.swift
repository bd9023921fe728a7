package import Cluster

/// Partition reservations for commands that span several loops.
extension CacheShard {
    /// Reserves `partitions`, which must be distinct and belong to this loop. Once they are reserved, now or later,
    /// calls `granted` with the ticket to pass to `release`.
    package func reserve(
        _ partitions: [PartitionID],
        granted: @escaping @Sendable (isolated CacheShard, PartitionReservations.Ticket) -> Void
    ) {
        latestTicket += 1
        let ticket = latestTicket
        box.hasReservations = true
        if box.reservations.request(partitions, ticket) {
            granted(self, ticket)
        } else {
            parked[ticket] = { granted($0, ticket) }
        }
    }

    package func release(_ ticket: PartitionReservations.Ticket) {
        granted += box.reservations.release(ticket)
        box.hasReservations = !box.reservations.isEmpty
        // Most holders call `release` from within their callback. Run the next callbacks in a loop instead of
        // recursively, or the stack would grow with each waiter.
        guard !isGranting else { return }
        isGranting = true
        while !granted.isEmpty {
            let tickets = granted
            granted = []
            for ticket in tickets {
                guard let run = parked.removeValue(forKey: ticket) else {
                    preconditionFailure("nobody waits for \(ticket)")
                }
                run(self)
            }
        }
        isGranting = false
    }

    /// Runs `body` as soon as `partitions` are free, and holds them until it returns.
    package func whenFree(_ partitions: [PartitionID], _ body: @escaping @Sendable (isolated CacheShard) -> Void) {
        guard partitions.contains(where: { !box.reservations.isFree($0) }) else { return body(self) }
        reserve(partitions) { shard, ticket in
            body(shard)
            shard.release(ticket)
        }
    }

    package nonisolated func partition(of key: Span<UInt8>) -> PartitionID { PartitionID(of: key, seed: seed) }
}

extension ShardKeyspace {
    /// Whether any partition of this loop is reserved. Checked before each key access, and almost always false.
    package var hasReservations: Bool { box.hasReservations }

    package func isReserved(_ key: Span<UInt8>) -> Bool {
        box.hasReservations && !box.reservations.isFree(shard.partition(of: key))
    }

    package func isReserved(_ partition: PartitionID) -> Bool {
        box.hasReservations && !box.reservations.isFree(partition)
    }
}
