'use strict';
// The further differences of BullMQ 5. In these cases the server does what BullMQ 6 does.
const { keyOf, keyOfNode, parentOf, schedulerOf, timeOf } = require('../moment');
const { nodesOf } = require('../operations');

const isPaused = (it) => Object.values(it.redis.settings).some((settings) => settings?.paused);
/** The jobs that both sides have, and for which this holds. */
const jobsWhere = (it, holds) => Object.keys(it.redis.jobs).filter((key) => it.steadfast.jobs[key] && holds(it.redis.jobs[key], it.steadfast.jobs[key]));

const OF_FIVE = [
  {
    name: 'v5-events-while-paused',
    passes: true,
    subjects: (it) => isPaused(it) && ['event drained', ...(it.is('clean') ? ['event cleaned'] : []), ...it.emitted('removed').map((key) => `event removed ${key}`)],
  },
  {
    name: 'v5-priority-kept',
    subjects: (it) => (it.is('retry', 'stall', 'crash', 'retryJobs', 'promoteJobs', 'obliterate') || it.gone().length > 0) && jobsWhere(it, (theirs, ours) => theirs.state !== 'prioritized' && ours.state === 'prioritized'),
  },
  {
    name: 'v5-orphan-adopted',
    subjects(it) {
      const isOrphan = (key) => it.redis.jobs[key]?.parentKey && !it.redis.jobs[parentOf(it.redis.jobs[key])];
      return it.is('flow') && it.withAncestors(nodesOf(it.step.tree).map(keyOfNode).filter(isOrphan));
    },
  },
  {
    name: 'v5-drain-keeps-next-job',
    subjects(it) {
      const kept = it.were('waiting').filter((key) => schedulerOf(key) && it.steadfast.settings[`scheduler ${schedulerOf(key)}`]?.next === timeOf(key));
      return it.is('drain') && kept.length > 0 && [...kept, ...it.were('waiting').filter((key) => !it.steadfast.jobs[key])];
    },
  },
  {
    name: 'v5-retried-child-pends',
    subjects(it) {
      // After `retryJobs`, Redis still has the child's old result when it fails and is retried again.
      const keepsOutcome = it.profile.isEarly || it.history.some(({ op }) => op === 'retryJobs');
      const retried = it.is('retryJobs') ? it.were(it.step.state) : it.is('retry') && keepsOutcome ? [keyOf(it.target)] : [];
      return retried.filter((key) => it.redis.jobs[key]?.parentKey).map((key) => `children ${parentOf(it.redis.jobs[key])}`);
    },
  },
  {
    name: 'v5-doomed-job-is-free',
    subjects(it) {
      const hasDoomed = it.history.filter(({ op }) => op === 'stall').length > 1;
      const isLimited = it.redis.settings['queue a']?.isLimited;
      return hasDoomed && isLimited && ['queue a', 'result', ...it.emitted('active', [it.steadfast])];
    },
  },
];

const OF_EARLY = [
  {
    name: 'v5-worker-fails-job',
    subjects(it) {
      const failed = it.redis.events.filter(({ failedReason }) => /^child .* failed$|stalled more than/.test(failedReason));
      return failed.length > 0 && [...it.withAncestors(failed.map(keyOf)), 'result'];
    },
  },
  {
    name: 'v5-parent-can-fail',
    subjects(it) {
      const isActiveParent = it.target?.state === 'active' && it.redis.jobs[keyOf(it.target)]?.children;
      const isRefused = /has pending dependencies\. failed|Missing lock/.test(JSON.stringify([it.redis.result, it.redis.errors]));
      return isActiveParent && isRefused && [...it.withAncestors([keyOf(it.target)]), 'result', 'errors', 'isQuiet'];
    },
  },
  {
    name: 'v5-failed-child-not-pending',
    subjects(it) {
      const child = it.is('fail') && it.redis.jobs[keyOf(it.target)];
      const hasOption = JSON.stringify(it.history).includes('failParentOnFailure');
      return child?.parentKey && hasOption && it.redis.jobs[parentOf(child)]?.state !== 'waiting-children' && [`children ${parentOf(child)}`];
    },
  },
  {
    name: 'v5-event-of-waiting-parent',
    passes: true,
    subjects: (it) => it.is('awaitChildren') && [`event waiting-children ${keyOf(it.target)}`],
  },
  {
    name: 'v5-change-priority',
    subjects: (it) => it.is('changePriority') && [keyOf(it.target)],
  },
];

module.exports = { OF_EARLY, OF_FIVE };
