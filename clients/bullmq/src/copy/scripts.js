'use strict';
// The Lua scripts of the copy. In each, KEYS[1] is the record of the queue's move, and ARGV[1] begins the queue's keys.

/** The field that marks the hash of a job that is copied. */
const COPIED = 'copied-to-steadfast';
/** The field of such a hash with the beginning of its queue's keys. */
const HOME = `${COPIED}:from`;
/** The end of the key of the hash with what the runs on a queue must remember. */
const RECORD_KEY = 'steadfast-move';
/** That of the hash which has, by the id of each copied job, the queue's last event and the job's state and digest when it was copied. */
const WATCHED = `${RECORD_KEY}:watched`;
/** That of the set with the changes of copied jobs that Steadfast has missed (changes.js). */
const MISSED = `${RECORD_KEY}:missed`;
/** That of the list with the copied jobs of Bull that wait. No worker looks there. */
const PARKED = `${RECORD_KEY}:parked`;
/** The field of a parked job's hash with its place: `wait`, or its score among the delayed jobs. */
const PLACE = `${COPIED}:place`;
/** A parked job that is delayed has this score, whose time never comes. So old programs still find it. */
const NEVER = '1e18';

/** A queue's last event, and its surplus: by how many its adds exceed its jobs that have not ended. An add that Redis drops raises it. */
const POSITION = `
local function position(queue)
  local last = redis.call('XREVRANGE', queue .. 'events', '+', '-', 'COUNT', 1)[1]
  local surplus = tonumber(string.match(redis.call('GET', queue .. 'id') or '', '%d+$')) or 0
  for _, list in ipairs({ 'wait', 'paused', 'active', '${PARKED}' }) do surplus = surplus - redis.call('LLEN', queue .. list) end
  for _, set in ipairs({ 'prioritized', 'delayed', 'waiting-children' }) do surplus = surplus - redis.call('ZCARD', queue .. set) end
  return { event = last and last[1] or '0-0', surplus = surplus }
end`;

/**
 * A copied job never ends in Redis, so it would hold its deduplication id there for ever. An id with a time to live ends by itself,
 * and stays, unless a new job would replace or reschedule the copied one.
 */
const RELEASE = `
local function release(queue, id)
  local deid, options = unpack(redis.call('HMGET', queue .. id, 'deid', 'opts'))
  if not deid or redis.call('GET', queue .. 'de:' .. deid) ~= id then return end
  local _, isChanged = pcall(function() local rules = cjson.decode(options).de return rules.replace or rules.reschedule end)
  if isChanged == true or redis.call('PTTL', queue .. 'de:' .. deid) == -1 then redis.call('DEL', queue .. 'de:' .. deid) end
end`;

/** ARGV[2] is the run. Only the latest run on a queue may change anything, so two runs cannot both copy a job. */
const AS_OWNER = `
if redis.call('HGET', KEYS[1], 'owner') ~= ARGV[2] then
  return redis.error_reply('ERR another run of this command has taken over')
end`;

/** Reads the jobs with the ids ARGV[3..], or as many as make a few megabytes. ARGV[2] is a set of further jobs that are copied. */
const READ = `
local queue, jobs, size = ARGV[1], {}, 0
for at = 3, #ARGV do
  local id, key, job = ARGV[at], queue .. ARGV[at], false
  local hash = redis.call('HGETALL', key)
  if #hash > 0 then
    local fields = {}
    for index = 1, #hash, 2 do
      fields[hash[index]] = hash[index + 1]
      size = size + #hash[index + 1]
    end
    job = { fields = fields, state = 'waiting', isListed = redis.call('SISMEMBER', ARGV[2], key) == 1 }
    for _, state in ipairs({ 'delayed', 'waiting-children', 'completed', 'failed' }) do
      job.score = redis.call('ZSCORE', queue .. state, id) or nil
      if job.score then job.state = state break end
    end
    if tonumber(job.score) == ${NEVER} then job.score = fields['${PLACE}'] end
    if redis.call('EXISTS', key .. ':lock') == 1 and redis.call('LPOS', queue .. 'active', id) then job.state = 'active' end
    local logs = redis.call('LRANGE', key .. ':logs', 0, -1)
    for _, line in ipairs(logs) do size = size + #line end
    if #logs > 0 then job.logs = logs end
    job.hasChildren = redis.call('EXISTS', key .. ':dependencies', key .. ':processed', key .. ':failed', key .. ':unsuccessful') > 0
    if fields.deid and redis.call('GET', queue .. 'de:' .. fields.deid) == id then
      job.heldMs = tostring(redis.call('PTTL', queue .. 'de:' .. fields.deid))
    end
  end
  jobs[#jobs + 1] = job
  if size > 4e6 then break end
end
return cjson.encode(jobs)`;

/** Keeps a resumed queue of Bull from running those of the jobs ARGV[3..] that are copied. */
const PARK = `${AS_OWNER}
local queue = ARGV[1]
local function park(id)
  local score = redis.call('ZSCORE', queue .. 'delayed', id)
  if score then
    if redis.call('ZADD', queue .. 'delayed', 'CH', '${NEVER}', id) == 1 then redis.call('HSET', queue .. id, '${PLACE}', score) end
  elseif redis.call('LREM', queue .. 'active', -1, id) == 1 or redis.call('LREM', queue .. 'paused', -1, id) == 1 then
    redis.call('LPUSH', queue .. '${PARKED}', id)
    redis.call('HSET', queue .. id, '${PLACE}', 'wait')
  end
end
for at = 3, #ARGV do
  local mark, place = unpack(redis.call('HMGET', queue .. ARGV[at], '${COPIED}', '${PLACE}'))
  if mark and place ~= 'wait' then park(ARGV[at]) end
end`;

/** Puts the parked jobs back into a paused queue, except those that were removed meanwhile. */
const UNPARK = `
local function unpark(queue)
  for _, id in ipairs(redis.call('ZRANGEBYSCORE', queue .. 'delayed', '${NEVER}', '${NEVER}')) do
    redis.call('ZADD', queue .. 'delayed', redis.call('HGET', queue .. id, '${PLACE}') or '${NEVER}', id)
    redis.call('HDEL', queue .. id, '${PLACE}')
  end
  for _, id in ipairs(redis.call('LRANGE', queue .. '${PARKED}', 0, -1)) do
    if redis.call('HDEL', queue .. id, '${PLACE}') == 1 then redis.call('RPUSH', queue .. 'paused', id) end
  end
  redis.call('DEL', queue .. '${PARKED}')
end`;

/** Lets the workers of a paused queue get its copied jobs again, once it is resumed. */
const UNDO = `${AS_OWNER}${UNPARK}
local meta, concurrency = ARGV[1] .. 'meta', redis.call('HGET', KEYS[1], 'concurrency') or ''
if concurrency == '' then redis.call('HDEL', meta, 'concurrency') else redis.call('HSET', meta, 'concurrency', concurrency) end
redis.call('HDEL', KEYS[1], 'concurrency')
unpark(ARGV[1])`;

/**
 * Makes the run ARGV[2] the owner, and pauses the queue as its own library would. ARGV[3] is that library, and ARGV[4] the id of the
 * move. ARGV[5] says whether the queue was paused before. ARGV[6] is the move that the run has found. KEYS[2] is the outbox.
 *
 * With a global concurrency of 0, BullMQ's workers get no job even if somebody resumes the queue.
 */
const PAUSE = `${UNPARK}
local queue, library = ARGV[1], ARGV[3]
if (redis.call('HGET', KEYS[1], 'move') or '') ~= ARGV[6] then return redis.error_reply('ERR another run of this command has taken over') end
if ARGV[4] ~= ARGV[6] then
  redis.call('HDEL', KEYS[1], 'target', 'event', 'surplus')
  redis.call('DEL', KEYS[2], queue .. '${WATCHED}', queue .. '${MISSED}')
end
redis.call('HSET', KEYS[1], 'owner', ARGV[2], 'move', ARGV[4], 'library', library)
redis.call('HSETNX', KEYS[1], 'wasPaused', ARGV[5])
if library ~= 'BullMQ 6' and redis.call('EXISTS', queue .. 'wait') == 1 then redis.call('RENAMENX', queue .. 'wait', queue .. 'paused') end
if ARGV[4] ~= ARGV[6] then unpark(queue) end
local concurrency = redis.call('HGET', queue .. 'meta', 'concurrency') or ''
redis.call(concurrency == '0' and 'HSETNX' or 'HSET', KEYS[1], 'concurrency', concurrency)
redis.call('HSET', queue .. 'meta', 'concurrency', 0)
local isNews = redis.call('HSETNX', queue .. 'meta', 'paused', 1) == 1
if library == 'Bull' then
  redis.call('SET', queue .. 'meta-paused', 1)
elseif isNews then
  redis.call('DEL', queue .. 'marker')
  redis.call('XADD', queue .. 'events', '*', 'event', 'paused')
end`;

/** Each library begins an add with INCR on this counter, which fails for a text. The text ends with the number, for REOPEN. */
const CLOSE = `${AS_OWNER}
local last = redis.call('GET', ARGV[1] .. 'id') or '0'
if tonumber(last) then redis.call('SET', ARGV[1] .. 'id', 'moved to Steadfast after ' .. last) end`;

const REOPEN = `
local last = string.match(redis.call('GET', ARGV[1] .. 'id') or '', '^moved to Steadfast after (%d+)$')
if last then redis.call('SET', ARGV[1] .. 'id', last) end
return last and 1 or 0`;

/** Sets the field ARGV[3] of the record to ARGV[4], or removes it. */
const RECORD = `${AS_OWNER}
if ARGV[4] then redis.call('HSET', KEYS[1], ARGV[3], ARGV[4]) else redis.call('HDEL', KEYS[1], ARGV[3]) end`;

/** Puts the call ARGV[3], if any, into the outbox KEYS[2], and gives the jobs KEYS[3..] the marks ARGV[4..], which are JSON. */
const ENQUEUE = `${AS_OWNER}${POSITION}${RELEASE}
local isBull = redis.call('HGET', KEYS[1], 'library') == 'Bull'
if (isBull and redis.call('EXISTS', ARGV[1] .. 'meta-paused') or redis.call('HEXISTS', ARGV[1] .. 'meta', 'paused')) == 0 then
  return redis.error_reply('ERR somebody has resumed ' .. string.sub(ARGV[1], 1, -2) .. ', so its copied jobs may run on both sides')
end
if ARGV[3] ~= '' then redis.call('SET', KEYS[2], ARGV[3]) end
local positions = {}
local function watch(queue, id, state)
  if not positions[queue] then
    positions[queue] = position(queue)
    for field, value in pairs(positions[queue]) do redis.call('HSETNX', queue .. '${RECORD_KEY}', field, value) end
  end
  local earlier = redis.call('HGET', queue .. '${WATCHED}', id)
  if earlier and not string.find(earlier, 'ended') and redis.call('HEXISTS', queue .. id, '${COPIED}') == 0 then
    redis.call('SADD', queue .. '${MISSED}', 'removed ' .. id)
  end
  redis.call('HSET', queue .. '${WATCHED}', id, positions[queue].event .. ' ' .. state)
end
for index = 3, #KEYS do
  local job = cjson.decode(ARGV[index + 1])
  local id = string.sub(KEYS[index], #job.home + 1)
  if job.state then watch(job.home, id, job.state) end
  if redis.call('EXISTS', KEYS[index]) == 1 then redis.call('HSET', KEYS[index], '${COPIED}', job.mark, '${HOME}', job.home) end
  release(job.home, id)
end`;

/** Empties the outbox KEYS[2], and removes the marks of the jobs KEYS[3..]. */
const DEQUEUE = `${AS_OWNER}
redis.call('DEL', KEYS[2])
for index = 3, #KEYS do
  local home = redis.call('HGET', KEYS[index], '${HOME}')
  if home then redis.call('HDEL', home .. '${WATCHED}', string.sub(KEYS[index], #home + 1)) end
  redis.call('HDEL', KEYS[index], '${COPIED}', '${HOME}')
end`;

/** Reads the queue's position, and that up to which its changes are known. */
const SURVEY = `${POSITION}
local event, surplus = unpack(redis.call('HMGET', KEYS[1], 'event', 'surplus'))
return cjson.encode({ now = position(ARGV[1]), before = event and { event = event, surplus = tonumber(surplus) } })`;

/** Records that the changes up to a position are known. ARGV[3] has that position, the changes, and new entries for watched jobs. */
const SETTLE = `${AS_OWNER}
local queue, position, changes, entries = ARGV[1], unpack(cjson.decode(ARGV[3]))
for _, change in ipairs(changes) do redis.call('SADD', queue .. '${MISSED}', change) end
for _, entry in ipairs(entries) do
  if entry[2] == '' then redis.call('HDEL', queue .. '${WATCHED}', entry[1]) else redis.call('HSET', queue .. '${WATCHED}', unpack(entry)) end
end
redis.call('HSET', KEYS[1], 'event', position.event, 'surplus', position.surplus)`;

/** Sets the field ARGV[4] of the record to ARGV[5], and removes ARGV[3], which is the next job of a scheduler. */
const HAND_OVER = `${AS_OWNER}
local queue, id = ARGV[1], ARGV[3]
redis.call('HSET', KEYS[1], ARGV[4], ARGV[5])
if redis.call('ZREM', queue .. 'delayed', id) + redis.call('ZREM', queue .. 'prioritized', id) == 0 then
  for _, list in ipairs({ 'wait', 'paused', 'active' }) do redis.call('LREM', queue .. list, 1, id) end
end
redis.call('ZREM', queue .. 'priority', id)
if redis.call('DEL', queue .. id, queue .. id .. ':logs') > 0 and redis.call('HEXISTS', KEYS[1], 'surplus') == 1 then
  redis.call('HINCRBY', KEYS[1], 'surplus', 1)
end`;

module.exports = { CLOSE, REOPEN, COPIED, DEQUEUE, ENQUEUE, HAND_OVER, MISSED, PARK, PARKED, PAUSE, READ, RECORD, RECORD_KEY, SETTLE, SURVEY, UNDO, WATCHED };
