extension CacheTable {
    /// Stops allocating from the emptiest page of a size class, and moves up to `units` of its records to other pages.
    /// Returns the units of work done.
    mutating func beginEvacuation(of sizeClass: Int, units: Int) -> Int {
        guard arena.beginEvacuation(of: sizeClass) else {
            counts.evacuatedPages += 1
            updatePageCharge()
            return 1
        }
        return evacuate(units: units)
    }

    /// Moves up to `units` records from the page being emptied to other pages of its size class, and frees the page
    /// once it is empty. Gives up if the other pages are full. Returns the number of moves attempted.
    mutating func evacuate(units: Int) -> Int {
        var spent = 0
        let sizeClass = arena.evacuatingClass
        while spent < units, arena.evacuating != CacheArena.noPage {
            spent += 1
            guard !arena.needsPage(sizeClass) else {
                // Puts have since filled the other pages, so this page is needed after all.
                arena.abandonEvacuation()
                return spent
            }
            guard let ref = arena.takeNextLive() else {
                preconditionFailure("page \(arena.evacuating) counts records that are not there")
            }
            move(ref, sizeClass)
        }
        if arena.evacuating == CacheArena.noPage {
            counts.evacuatedPages += 1
        }
        updatePageCharge()
        return spent
    }

    private mutating func move(_ ref: UInt32, _ sizeClass: Int) {
        guard let new = arena.allocate(sizeClass) else { preconditionFailure("no block where there was room") }
        let record = arena.record(ref)
        let target = arena.record(new)
        record.copy(to: target, bytes: arena.classes.bytes(sizeClass))
        relocate(ref, to: new, key(target.key))
        queues.replace(ref, with: new, growth: 0, arena)
        arena.free(ref)
        counts.evacuatedRecords += 1
    }
}
