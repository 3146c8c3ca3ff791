'use strict';
const { keyOf, schedulerOf, timeOf } = require('../moment');

const upsertsOf = (it, id) => it.history.filter((step) => step.op === 'upsert' && step.id === id);

module.exports = [
  {
    name: 'upsert-while-paused',
    subjects: (it) => it.is('upsert') && it.step.repeat.every && it.redis.settings['queue a']?.paused && [...it.were('waiting').filter((key) => schedulerOf(key) === it.step.id), ...it.scheduler(it.step.id), 'result'],
  },
  {
    name: 'due-job-kept',
    subjects(it) {
      const isUnchanged = it.is('upsert') && it.step.repeat.pattern && upsertsOf(it, it.step.id).some(({ repeat }) => repeat.pattern === it.step.repeat.pattern);
      const due = isUnchanged ? it.were('waiting', 'prioritized', 'delayed').filter((key) => schedulerOf(key) === it.step.id && timeOf(key) <= Date.now()) : [];
      return due.length > 0 && [...due, ...it.scheduler(it.step.id), 'result'];
    },
  },
  {
    name: 'upsert-counts-job',
    subjects(it) {
      const [theirs, ours] = [it.redis, it.steadfast].map(({ settings }) => settings[`scheduler ${it.step.id}`]);
      const isRunning = it.is('upsert') && it.were('active').some((key) => schedulerOf(key) === it.step.id);
      return isRunning && ours?.iterationCount === theirs?.iterationCount + 1 && ours.next === theirs.next && [`scheduler ${it.step.id}`];
    },
  },
  {
    name: 'scheduler-goes-on',
    subjects: (it) => it.emitted('duplicated', [it.redis]).filter(schedulerOf).flatMap((key) => [`event duplicated ${key}`, ...it.scheduler(schedulerOf(key))]),
  },
  {
    name: 'upsert-spares-old-job',
    subjects(it) {
      const isOverwritten = it.is('upsert') && it.emitted('added', [it.redis]).some((key) => it.before.some((job) => keyOf(job) === key) && it.steadfast.jobs[key] && !it.emitted('added', [it.steadfast]).includes(key));
      return isOverwritten && [...it.scheduler(it.step.id), 'result'];
    },
  },
  {
    name: 'last-job-removable',
    subjects: (it) => it.is('remove') && /belongs to a job scheduler/.test(it.redis.result?.error) && ['completed', 'failed'].includes(it.target.state) && [keyOf(it.target), 'result'],
  },
  {
    name: 'new-start-date',
    subjects(it) {
      const { id, repeat } = it.step;
      const earlier = it.is('upsert') && repeat.every && upsertsOf(it, id).at(-1)?.repeat;
      if (!earlier || earlier.every !== repeat.every || earlier.startDate === repeat.startDate) return [];
      const isFar = (date) => date > Date.now() + 2 * repeat.every;
      const isMoved = it.steadfast.settings[`scheduler ${id}`]?.next === Math.max(repeat.startDate ?? 0, Date.now());
      return [earlier.startDate, repeat.startDate].some(isFar) && isMoved && [...it.scheduler(id), 'result'];
    },
  },
  {
    name: 'phase-of-changed-scheduler',
    subjects(it) {
      const hasChanged = (id) => new Set([...upsertsOf(it, id), ...(it.is('upsert') ? [it.step] : [])].map(({ repeat }) => repeat.every)).size > 1;
      const isOtherPhase = (id) => {
        const [theirs, ours] = [it.redis, it.steadfast].map(({ settings }) => settings[`scheduler ${id}`]);
        return theirs?.next !== ours?.next && Math.abs(theirs?.next - ours?.next) <= ours?.every && theirs.iterationCount === ours.iterationCount;
      };
      return ['s', 't'].filter((id) => hasChanged(id) && isOtherPhase(id)).flatMap((id) => [...it.scheduler(id), ...(it.is('upsert') ? ['result'] : [])]);
    },
  },
  {
    name: 'clean-passes-next-job',
    subjects(it) {
      const isShort = it.is('clean') && it.step.limit && it.redis.result.length === 0 && it.were(it.step.state).some(schedulerOf);
      return isShort && [...it.steadfast.result.map((id) => `a/${id}`), 'result', 'event cleaned'];
    },
  },
];
