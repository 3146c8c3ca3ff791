'use strict';

module.exports = [
  {
    name: 'priority-kept',
    subjects: (it) => it.is('stall', 'crash', 'retryJobs', 'promoteJobs') && it.emitted('waiting', [it.redis]).filter((key) => it.steadfast.jobs[key]?.priority > 0),
  },
  {
    name: 'promoted-delay',
    subjects: (it) => it.is('promoteJobs') && it.were('delayed').map((key) => `delay ${key}`),
  },
  {
    name: 'rate-limit-for-all',
    subjects(it) {
      const { history, step, steadfast } = it;
      const hasLimit = it.profile.limiter || history.findLast(({ op }) => op === 'limitRate')?.max > 0;
      return (it.is('take') || step.fetchNext) && !hasLimit && steadfast.settings['queue a']?.isLimited && [...it.emitted('active', [it.redis]), 'result'];
    },
  },
  {
    name: 'clean-of-no-queue',
    passes: true,
    subjects: (it) => it.is('clean') && !it.before.some(({ queue }) => queue === it.step.queue) && it.history.some(({ op }) => op === 'obliterate') && ['event cleaned'],
  },
  {
    name: 'same-millisecond',
    subjects(it) {
      const ties = (state, time) => Object.values(it.redis.jobs).filter((job, _, all) => all.some((other) => other !== job && [job, other].every((one) => one.state === state && one[time] === job[time])));
      return !it.profile.hasRealClock && ['completed', 'failed'].flatMap((state) => ties(state, 'finishedOn').map((job) => `order ${job.queue} ${state}`));
    },
  },
];
