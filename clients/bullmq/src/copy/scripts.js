'use strict';
// The Lua scripts of the copy. In each, KEYS[1] is the record of the queue's move, and ARGV[1] begins the queue's keys.

/** The field that marks the hash of a job that is copied. */
const COPIED = 'copied-to-steadfast';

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

/**
 * Makes the run ARGV[2] the owner, and pauses the queue as its own library would. ARGV[3] is that library, and ARGV[4] the id of the
 * move. ARGV[5] says whether the queue was paused before. ARGV[6] is the move that the run has found. KEYS[2] is the outbox.
 */
const PAUSE = `
local queue, library = ARGV[1], ARGV[3]
if (redis.call('HGET', KEYS[1], 'move') or '') ~= ARGV[6] then return redis.error_reply('ERR another run of this command has taken over') end
if ARGV[4] ~= ARGV[6] then
  redis.call('HDEL', KEYS[1], 'target')
  redis.call('DEL', KEYS[2])
end
redis.call('HSET', KEYS[1], 'owner', ARGV[2], 'move', ARGV[4], 'library', library)
redis.call('HSETNX', KEYS[1], 'wasPaused', ARGV[5])
if library ~= 'BullMQ 6' and redis.call('EXISTS', queue .. 'wait') == 1 then redis.call('RENAMENX', queue .. 'wait', queue .. 'paused') end
local isNews = redis.call('HSETNX', queue .. 'meta', 'paused', 1) == 1
if library == 'Bull' then
  redis.call('SET', queue .. 'meta-paused', 1)
elseif isNews then
  redis.call('DEL', queue .. 'marker')
  redis.call('XADD', queue .. 'events', '*', 'event', 'paused')
end`;

/** Sets the field ARGV[3] of the record to ARGV[4], or removes it. */
const RECORD = `${AS_OWNER}
if ARGV[4] then redis.call('HSET', KEYS[1], ARGV[3], ARGV[4]) else redis.call('HDEL', KEYS[1], ARGV[3]) end`;

/** Puts the call ARGV[3], if any, into the outbox KEYS[2], and gives the jobs KEYS[3..] the marks ARGV[4..]. */
const ENQUEUE = `${AS_OWNER}
local isBull = redis.call('HGET', KEYS[1], 'library') == 'Bull'
if (isBull and redis.call('EXISTS', ARGV[1] .. 'meta-paused') or redis.call('HEXISTS', ARGV[1] .. 'meta', 'paused')) == 0 then
  return redis.error_reply('ERR somebody has resumed ' .. string.sub(ARGV[1], 1, -2) .. ', so its copied jobs may run on both sides')
end
if ARGV[3] ~= '' then redis.call('SET', KEYS[2], ARGV[3]) end
for index = 3, #KEYS do
  if redis.call('EXISTS', KEYS[index]) == 1 then redis.call('HSET', KEYS[index], '${COPIED}', ARGV[index + 1]) end
end`;

/** Empties the outbox KEYS[2], and removes the marks of the jobs KEYS[3..]. */
const DEQUEUE = `${AS_OWNER}
redis.call('DEL', KEYS[2])
for index = 3, #KEYS do redis.call('HDEL', KEYS[index], '${COPIED}') end`;

/** Sets the field ARGV[4] of the record to ARGV[5], and removes ARGV[3], which is the next job of a scheduler. */
const HAND_OVER = `${AS_OWNER}
local queue, id = ARGV[1], ARGV[3]
redis.call('HSET', KEYS[1], ARGV[4], ARGV[5])
if redis.call('ZREM', queue .. 'delayed', id) + redis.call('ZREM', queue .. 'prioritized', id) == 0 then
  for _, list in ipairs({ 'wait', 'paused', 'active' }) do redis.call('LREM', queue .. list, 1, id) end
end
redis.call('ZREM', queue .. 'priority', id)
redis.call('DEL', queue .. id, queue .. id .. ':logs')`;

module.exports = { COPIED, DEQUEUE, ENQUEUE, HAND_OVER, PAUSE, READ, RECORD };
