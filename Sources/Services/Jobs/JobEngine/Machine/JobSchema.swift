import Reactor

/// The tables of a partition (job rule: storage). They are the machine's state; memory holds no job.
///
/// A job's life touches few pages: rows and payloads are added at the ends of their tables, and lookups by state read
/// the ends of index ranges, whose pages stay in memory however many jobs wait.
enum JobSchema {
    /// Step n makes version n + 1 of the tables out of version n. A step never changes.
    static let migrations = [
        """
        CREATE TABLE meta (
            id INTEGER PRIMARY KEY, partition INTEGER NOT NULL,
            entry INTEGER NOT NULL, time INTEGER NOT NULL, last_job INTEGER NOT NULL);
        CREATE TABLE queues (
            id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, paused INTEGER NOT NULL DEFAULT 0,
            keep_count INTEGER, keep_age INTEGER, keep_bytes INTEGER,
            scheduled INTEGER NOT NULL DEFAULT 0, ready INTEGER NOT NULL DEFAULT 0, held INTEGER NOT NULL DEFAULT 0,
            leased INTEGER NOT NULL DEFAULT 0, retrying INTEGER NOT NULL DEFAULT 0,
            completed INTEGER NOT NULL DEFAULT 0, dead INTEGER NOT NULL DEFAULT 0,
            cancelled INTEGER NOT NULL DEFAULT 0, settled_bytes INTEGER NOT NULL DEFAULT 0,
            ever_enqueued INTEGER NOT NULL DEFAULT 0, ever_completed INTEGER NOT NULL DEFAULT 0,
            ever_failed INTEGER NOT NULL DEFAULT 0);
        CREATE TABLE jobs (
            id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, type TEXT NOT NULL,
            state INTEGER NOT NULL, rank INTEGER NOT NULL, attempt INTEGER NOT NULL, lost INTEGER NOT NULL,
            token INTEGER NOT NULL, ending INTEGER NOT NULL, lease INTEGER NOT NULL, started INTEGER NOT NULL,
            worker TEXT NOT NULL, size INTEGER NOT NULL, extras INTEGER NOT NULL, head BLOB NOT NULL);
        CREATE INDEX jobs_by_state ON jobs (queue, state, rank);
        CREATE INDEX jobs_by_type ON jobs (queue, type, state, rank) WHERE state = 1 OR state = 6;
        CREATE INDEX jobs_due ON jobs (state, rank) WHERE state = 0 OR state = 3 OR state = 4;
        CREATE TABLE bodies (id INTEGER PRIMARY KEY, checksum INTEGER NOT NULL, payload BLOB NOT NULL);
        CREATE TABLE notes (id INTEGER PRIMARY KEY, progress BLOB, result BLOB);
        CREATE TABLE attempts (
            job INTEGER NOT NULL, token INTEGER NOT NULL, number INTEGER NOT NULL, worker TEXT NOT NULL,
            started INTEGER NOT NULL, ended INTEGER NOT NULL, ending INTEGER NOT NULL, error BLOB,
            PRIMARY KEY (job, token)) WITHOUT ROWID;
        CREATE TABLE tags (hash INTEGER NOT NULL, job INTEGER NOT NULL, PRIMARY KEY (hash, job)) WITHOUT ROWID;
        CREATE TABLE keys (
            queue INTEGER NOT NULL, kind INTEGER NOT NULL, key TEXT NOT NULL, until INTEGER, job INTEGER NOT NULL,
            body INTEGER NOT NULL, answer BLOB, PRIMARY KEY (queue, kind, key)) WITHOUT ROWID;
        CREATE INDEX keys_until ON keys (until) WHERE until IS NOT NULL;
        CREATE TABLE requests (
            high INTEGER NOT NULL, low INTEGER NOT NULL, time INTEGER NOT NULL, answer BLOB NOT NULL,
            PRIMARY KEY (high, low)) WITHOUT ROWID;
        """,
        """
        CREATE TABLE entries (
            number INTEGER PRIMARY KEY, term INTEGER NOT NULL, kind INTEGER NOT NULL, checksum INTEGER NOT NULL,
            bytes BLOB NOT NULL);
        CREATE TABLE vote (id INTEGER PRIMARY KEY, checksum INTEGER NOT NULL, state BLOB NOT NULL);
        """,
        """
        CREATE TABLE rules (id INTEGER PRIMARY KEY, recent BLOB NOT NULL, setup BLOB NOT NULL);
        CREATE TABLE plans (id INTEGER PRIMARY KEY, plan BLOB NOT NULL);
        CREATE TABLE limits (
            queue INTEGER NOT NULL, key TEXT NOT NULL, bounds BLOB NOT NULL, recent BLOB NOT NULL, wake INTEGER,
            PRIMARY KEY (queue, key)) WITHOUT ROWID;
        CREATE INDEX limits_wake ON limits (wake) WHERE wake IS NOT NULL;
        CREATE TABLE keyed (
            id INTEGER PRIMARY KEY, queue INTEGER NOT NULL, key TEXT NOT NULL, state INTEGER NOT NULL,
            rank INTEGER NOT NULL);
        CREATE INDEX keyed_by_state ON keyed (queue, key, state, rank);
        CREATE TABLE schedules (
            number INTEGER PRIMARY KEY, revision INTEGER NOT NULL UNIQUE, last INTEGER NOT NULL, tick INTEGER,
            name TEXT NOT NULL, queue TEXT NOT NULL, cron TEXT NOT NULL, zone TEXT NOT NULL, skips INTEGER NOT NULL,
            paused INTEGER NOT NULL, created INTEGER NOT NULL, job BLOB NOT NULL, UNIQUE (name, queue));
        CREATE TABLE suspension (id INTEGER PRIMARY KEY);
        """,
        """
        CREATE TABLE groups (
            id INTEGER PRIMARY KEY, epoch INTEGER NOT NULL, last INTEGER NOT NULL, start INTEGER NOT NULL,
            sealed INTEGER NOT NULL, keys INTEGER NOT NULL, bytes INTEGER NOT NULL, garbage INTEGER NOT NULL,
            chunks INTEGER NOT NULL);
        CREATE TABLE chunks (
            id INTEGER PRIMARY KEY, epoch INTEGER NOT NULL, checksum INTEGER NOT NULL, bytes BLOB NOT NULL);
        """,
        """
        CREATE TABLE steps (
            job INTEGER NOT NULL, is_wait INTEGER NOT NULL, name TEXT NOT NULL, number INTEGER NOT NULL,
            state INTEGER NOT NULL, at INTEGER NOT NULL, until INTEGER, result BLOB, UNIQUE (job, is_wait, name));
        """,
        """
        ALTER TABLE steps ADD COLUMN checksum INTEGER;
        ALTER TABLE steps ADD COLUMN events TEXT;
        ALTER TABLE steps ADD COLUMN event TEXT;
        """,
        // A held job at the front now blocks its ordered queue, so its key has to be looked at again.
        "UPDATE limits SET wake = 0 WHERE (queue, key) IN (SELECT queue, key FROM keyed WHERE state = 2 AND rank = 0);",
        "-- Version 8 changes only how entries are applied.",
        """
        CREATE TABLE children (job INTEGER PRIMARY KEY, parent INTEGER NOT NULL);
        CREATE TABLE families (
            job INTEGER PRIMARY KEY, unfinished INTEGER NOT NULL, completed INTEGER NOT NULL, dead INTEGER NOT NULL,
            cancelled INTEGER NOT NULL);
        """,
        """
        ALTER TABLE keyed ADD COLUMN type TEXT;
        ALTER TABLE keyed ADD COLUMN turn INTEGER;
        UPDATE keyed SET (type, rank, turn) = (SELECT type, rank, rank >> 48 << 56 FROM jobs WHERE jobs.id = keyed.id)
            WHERE state = 1;
        CREATE INDEX keyed_by_turn ON keyed (queue, turn, rank) WHERE turn IS NOT NULL;
        CREATE INDEX keyed_by_type ON keyed (queue, type, turn, rank) WHERE turn IS NOT NULL;
        """,
        """
        CREATE TABLE spared (
            job INTEGER PRIMARY KEY, parent INTEGER NOT NULL, queue INTEGER NOT NULL, state INTEGER NOT NULL,
            rank INTEGER NOT NULL, size INTEGER NOT NULL);
        CREATE INDEX spared_by_rank ON spared (queue, state, rank);
        CREATE INDEX spared_by_parent ON spared (parent);
        CREATE TABLE sequences (
            job INTEGER PRIMARY KEY, queue INTEGER NOT NULL, key TEXT NOT NULL, place INTEGER NOT NULL,
            cause INTEGER NOT NULL, since INTEGER);
        CREATE INDEX sequences_by_place ON sequences (queue, key, place);
        CREATE INDEX sequences_by_wait ON sequences (queue, cause, since) WHERE since IS NOT NULL;
        """,
        // The last statement has the next ticks hand the jobs of serial keys over to their sequences.
        """
        CREATE TABLE holds (
            job INTEGER NOT NULL, token INTEGER NOT NULL, queue INTEGER NOT NULL, key TEXT NOT NULL,
            since INTEGER NOT NULL, lease INTEGER NOT NULL, until INTEGER NOT NULL, running INTEGER NOT NULL,
            PRIMARY KEY (job, token)) WITHOUT ROWID;
        CREATE INDEX holds_by_key ON holds (queue, key);
        CREATE INDEX holds_due ON holds (running, until);
        CREATE TABLE purges (
            queue INTEGER NOT NULL, states INTEGER NOT NULL, unlisted INTEGER NOT NULL, time INTEGER NOT NULL,
            rank INTEGER, job INTEGER, PRIMARY KEY (queue, states)) WITHOUT ROWID;
        CREATE TABLE purged (
            queue INTEGER NOT NULL, states INTEGER NOT NULL, job INTEGER NOT NULL,
            PRIMARY KEY (queue, states, job)) WITHOUT ROWID;
        CREATE TABLE edits (job INTEGER PRIMARY KEY, count INTEGER NOT NULL, time INTEGER NOT NULL);
        CREATE TABLE forgotten (
            job INTEGER NOT NULL, name TEXT NOT NULL, number INTEGER NOT NULL, at INTEGER NOT NULL,
            PRIMARY KEY (job, name)) WITHOUT ROWID;
        ALTER TABLE schedules ADD COLUMN gated INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE schedules ADD COLUMN joined INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE schedules ADD COLUMN stored INTEGER;
        UPDATE schedules SET stored = max(created, last);
        UPDATE limits SET wake = 0 WHERE key BETWEEN 'tribe:serial:' AND 'tribe:serial:~';
        """,
        // The next ticks check every key, which fills the other new columns of `limits`.
        """
        CREATE TABLE overrides (
            queue INTEGER NOT NULL, key TEXT NOT NULL, checksum INTEGER NOT NULL, settings BLOB NOT NULL,
            PRIMARY KEY (queue, key)) WITHOUT ROWID;
        ALTER TABLE limits ADD COLUMN held_since INTEGER;
        ALTER TABLE limits ADD COLUMN stalled_since INTEGER;
        ALTER TABLE limits ADD COLUMN started INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE limits ADD COLUMN resumed INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE limits ADD COLUMN paused INTEGER NOT NULL DEFAULT 0;
        UPDATE limits SET wake = 0, started = (SELECT time FROM meta);
        CREATE INDEX limits_by_wait ON limits (queue, paused, held_since) WHERE held_since IS NOT NULL;
        CREATE INDEX limits_by_stall ON limits (queue, stalled_since) WHERE stalled_since IS NOT NULL;
        ALTER TABLE keyed ADD COLUMN place INTEGER;
        ALTER TABLE keyed ADD COLUMN since INTEGER;
        ALTER TABLE keyed ADD COLUMN cost INTEGER NOT NULL DEFAULT 1;
        ALTER TABLE keyed ADD COLUMN returns INTEGER NOT NULL DEFAULT 0;
        UPDATE keyed SET place = nullif(rank & 0xFFFFFFFFFFFF, 0),
            since = iif(state = 2 AND rank != 0, rank & 0xFFFFFFFFFFFF, (SELECT time FROM meta)) WHERE state IN (1, 2);
        CREATE INDEX keyed_by_wait ON keyed (queue, key, since) WHERE state = 2;
        CREATE INDEX keyed_by_cost ON keyed (queue, key, cost, state) WHERE state = 1 AND cost != 1;
        UPDATE sequences SET cause = 2
            WHERE since IS NOT NULL AND cause = 1 AND (SELECT state FROM keyed WHERE id = job) = 2;
        CREATE TABLE waiting (
            queue INTEGER NOT NULL, key TEXT NOT NULL, count INTEGER NOT NULL, PRIMARY KEY (queue, key)) WITHOUT ROWID;
        INSERT INTO waiting
            SELECT queue, key, count(*) - 1 FROM sequences WHERE cause != 3 GROUP BY queue, key HAVING count(*) > 1;
        INSERT INTO waiting SELECT queue, '', sum(count) FROM (
            SELECT queue, count FROM waiting
            UNION ALL SELECT queue, 1 FROM sequences WHERE cause = 3 AND since IS NOT NULL) GROUP BY queue;
        CREATE TABLE logs (
            job INTEGER NOT NULL, number INTEGER NOT NULL, count INTEGER NOT NULL, bytes_before INTEGER NOT NULL,
            size INTEGER NOT NULL, token INTEGER NOT NULL, lease_end INTEGER NOT NULL, attempt INTEGER NOT NULL,
            started INTEGER NOT NULL, checksum INTEGER NOT NULL, lines BLOB NOT NULL, UNIQUE (job, number));
        """,
    ]

    /// Every open file has at least the tables of this version (`JobFileUpgrade`).
    static let openingVersion = MachineVersion.families.rawValue

    /// Whether the step to this version changes rows, which only an entry may do.
    static func waitsForEntry(_ version: Int) -> Bool {
        version == MachineVersion.strictTurns.rawValue || version > openingVersion
    }
}

// MARK: - Versions

extension JobSchema {
    /// The contents of `user_version`. Only `version(of:)` and `changeVersion` touch that number.
    struct Version: Equatable {
        var tables: Int
        /// The number of the `MachineVersion`: `rules <= tables`.
        var machineVersion: Int
        /// The file has a `RedoCheckpoint`.
        var hasCheckpoint: Bool
    }

    private static let checkpointOffset = 100
    /// Added to the number of rules that are older than the file's tables.
    private static let oldRulesOffset = 50

    static func version(of database: Database) throws(DatabaseError) -> Version {
        let stored = try database.number(of: "user_version")
        let hasCheckpoint = stored > checkpointOffset
        let number = hasCheckpoint ? stored - checkpointOffset : stored
        guard (MachineVersion.basic.rawValue..<openingVersion).contains(number - oldRulesOffset) else {
            return Version(tables: number, machineVersion: number, hasCheckpoint: hasCheckpoint)
        }
        return Version(tables: openingVersion, machineVersion: number - oldRulesOffset, hasCheckpoint: hasCheckpoint)
    }

    static func changeVersion(of database: Database, _ change: (inout Version) -> Void) throws(DatabaseError) {
        let old = try version(of: database)
        var new = old
        change(&new)
        guard new != old else { return }
        let offsets =
            (new.machineVersion < new.tables ? oldRulesOffset : 0) + (new.hasCheckpoint ? checkpointOffset : 0)
        try database.execute("PRAGMA user_version = \(new.machineVersion + offsets);")
    }

    static func machineVersion(of database: Database) throws(DatabaseError) -> MachineVersion {
        nearestMachineVersion(to: try version(of: database).machineVersion)
    }

    private static func nearestMachineVersion(to version: Int) -> MachineVersion {
        MachineVersion.allCases.last { $0.rawValue <= version } ?? .basic
    }

    static func store(_ machineVersion: MachineVersion, in database: Database) throws(DatabaseError) {
        try changeVersion(of: database) {
            $0.tables = max(machineVersion.rawValue, openingVersion)
            $0.machineVersion = machineVersion.rawValue
        }
    }

    /// Takes the steps that have waited for this entry, within the caller's transaction.
    static func upgradeMachine(_ database: Database, from old: MachineVersion, to new: MachineVersion)
        throws(DatabaseError)
    {
        for version in old.rawValue + 1...new.rawValue where waitsForEntry(version) {
            try database.execute(migrations[version - 1])
        }
        try store(new, in: database)
    }
}

// MARK: - Damage

extension JobSchema {
    /// The definitions of each version's tables and indexes. Empty if there was no memory to work them out.
    private static let expectedDefinitions: [[String: Int]] = {
        guard let database = try? Database(nil) else { return [] }
        let all = try? migrations.map { step in
            try database.execute(step)
            return try definitions(in: database)
        }
        return all ?? []
    }()

    /// A statement that fails on a damaged name would look like a bug, and the file would never be replaced.
    static func checkDefinitions(in database: Database, version: Int) throws(DatabaseError) {
        guard version >= 0 else { throw StoredNumber.impossible(in: "the header") }
        guard expectedDefinitions.indices.contains(version - 1) else { return }
        guard try evidentVersion(of: database) == version else { throw StoredNumber.impossible(in: "the header") }
        let found = try definitions(in: database)
        if let name = expectedDefinitions[version - 1].filter({ found[$0] != $1 }).keys.min() {
            throw DatabaseError(.corrupt, "the definition of \(name) is damaged")
        }
    }

    /// The header's version, or a higher one if the file has that version's tables.
    static func evidentVersion(of database: Database) throws(DatabaseError) -> Int {
        let introductions = try definitions(in: database).compactMap { name, definition in
            expectedDefinitions.firstIndex { $0[name] == definition }.map { $0 + 1 }
        }
        return max(try version(of: database).tables, introductions.max() ?? 0)
    }

    /// The header's rules, unless the tables show that the header is damaged.
    static func evidentMachineVersion(of database: Database) throws(DatabaseError) -> MachineVersion {
        let header = try version(of: database)
        let tables = try evidentVersion(of: database)
        return nearestMachineVersion(to: tables > header.tables ? tables : header.machineVersion)
    }

    /// A sum of each definition's bytes, which any flipped bit changes. It ignores order and white space, since SQLite
    /// rewrites the text of an altered table.
    private static func definitions(in database: Database) throws(DatabaseError) -> [String: Int] {
        let rows = try database.prepare("SELECT name, sql FROM sqlite_schema").all { row in
            var sum = 0
            for byte in row.blob(1) where byte != UInt8(ascii: " ") && byte != UInt8(ascii: "\n") {
                sum += Int(byte) * Int(byte)
            }
            return (row.text(0), sum)
        }
        return Dictionary(rows) { $1 }
    }
}
