import Reactor

/// The Lua that keeps the log of all channels. It needs nothing but EVAL.
///
/// Both scripts get the log and the hash of its idempotency keys as KEYS. An entry has the fields of `fields`, where
/// `total` is the size of all entries up to this one, trimmed ones included.
enum ChannelScripts {
    static let fields = ["previous", "total", "key", "kind", "channel", "data"]

    /// Starts the error of a script that finds other contents in a key. The key's name follows.
    static let foreignCode = "FOREIGN "

    /// The digests of the scripts below.
    static let names = Set([append, appendDespiteFullMemory, page].map { ScriptName(SHA1Digest(of: $0.utf8.span)) })

    static let appendDespiteFullMemory = "#!lua flags=allow-oom\n" + append

    /// Returns the entry's id, or nil if its key was used with other data. It trims first, which makes room.
    static let append = """
        local log, keys = KEYS[1], KEYS[2]
        local kind, channel, data, key = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
        local bytesMax, ageMax = tonumber(ARGV[5]), tonumber(ARGV[6])
        local ENTRY_BYTES, KEY_BYTES = 256, 32
        -- One large event displaces at most 65 small ones.
        local TRIMS_MAX = 128

        local function foreign(name) return redis.error_reply('\(foreignCode)' .. name) end
        local function first(command, from, to)
          local found = redis.call(command, log, from, to, 'COUNT', 1)[1]
          if not found then return nil end
          local entry = {}
          for i = 1, #found[2], 2 do entry[found[2][i]] = found[2][i + 1] end
          entry.id, entry.total = found[1], tonumber((entry.total or ''):match('^%d+$'))
          return entry
        end

        local logType, keysType = redis.call('TYPE', log).ok, redis.call('TYPE', keys).ok
        if logType ~= 'none' and logType ~= 'stream' then return foreign(log) end
        if keysType ~= 'none' and keysType ~= 'hash' then return foreign(keys) end
        local last = first('XREVRANGE', '+', '-')
        if last and not (last.total and last.previous) then return foreign(log) end
        if last and kind == 'start' then return last.id end
        if not last and keysType == 'hash' then
          if #redis.call('HRANDFIELD', keys) ~= KEY_BYTES then return foreign(keys) end
          redis.call('DEL', keys)
        end

        local known = key ~= '' and redis.call('HGET', keys, key)
        if known and not known:match('^%d+%-%d+$') then return foreign(keys) end
        local earlier = known and first('XRANGE', known, known)
        if earlier then return earlier.data == data and known end

        local total = (last and last.total or 0) + #channel + #data + ENTRY_BYTES
        local now = redis.call('TIME')[1] * 1000
        for _ = 1, TRIMS_MAX do
          local oldest = first('XRANGE', '-', '+')
          if not oldest then break end
          local before = (oldest.total or 0) - #(oldest.channel or '') - #(oldest.data or '') - ENTRY_BYTES
          if total - before <= bytesMax and now - oldest.id:match('%d+') <= ageMax then break end
          redis.call('HDEL', keys, oldest.key or '')
          redis.call('XTRIM', log, 'MAXLEN', redis.call('XLEN', log) - 1)
        end

        local id = redis.call('XADD', log, '*', 'previous', last and last.id or '',
          'total', string.format('%.0f', total), 'key', key, 'kind', kind, 'channel', channel, 'data', data)
        if key ~= '' then redis.call('HSET', keys, key, id) end
        redis.call('PUBLISH', '\(ChannelStore.wakeChannel)', '')
        return id
        """

    /// Returns the oldest id, the newest id and the entries from ARGV[1] on, as of one moment.
    static let page = """
        local log, from = KEYS[1], ARGV[1]
        local PAGE_ENTRIES = 128
        local oldest = redis.call('TYPE', log).ok == 'stream' and redis.call('XRANGE', log, '-', '+', 'COUNT', 1)[1]
        if not oldest then return {'', '', {}} end
        local newest = redis.call('XREVRANGE', log, '+', '-', 'COUNT', 1)[1]
        return {oldest[1], newest[1], redis.call('XRANGE', log, from, '+', 'COUNT', PAGE_ENTRIES)}
        """
}
