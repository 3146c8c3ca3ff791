'use strict';

const HOLDERS = ['deduplication d', 'deduplication e'];
const hasKept = (it) => it.history.some(({ opts }) => opts?.deduplication?.keepLastIfActive);
const isNumbered = (key) => /\/\d+$/.test(key);

module.exports = [
  {
    name: 'events-of-reschedule',
    passes: true,
    subjects: (it) => it.step.opts?.deduplication?.reschedule && ['order of events'],
  },
  {
    name: 'kept-job-goes-on',
    subjects: (it) => it.is('endDeduplication') && hasKept(it) && it.emitted('added', [it.steadfast]),
  },
  {
    name: 'kept-job-waits-for-holder',
    subjects(it) {
      const early = it.is('complete', 'fail') && hasKept(it) && it.emitted('added', [it.steadfast]).length === 0 ? it.emitted('added', [it.redis]) : [];
      const holders = early.map((key) => `deduplication ${it.redis.jobs[key].deduplicationId}`);
      return holders.every((holder) => it.steadfast.settings[holder] !== undefined) && [...early, ...holders];
    },
  },
  {
    name: 'number-of-kept-job',
    subjects(it) {
      const getsNumber = it.is('addOnce') && !it.step.opts.jobId && hasKept(it);
      return getsNumber && [...it.emitted('added').filter(isNumbered), `deduplication ${it.step.opts.deduplication.id}`, 'result', 'event deduplicated'];
    },
  },
  {
    name: 'ttl-stays',
    subjects(it) {
      const rules = it.history.map(({ opts }) => opts?.deduplication).filter((rule) => rule?.ttl);
      const isFreed = (rule) => rule.extend && rule.keepLastIfActive && it.steadfast.settings[`deduplication ${rule.id}`] === it.target.id;
      return it.is('complete', 'fail') && rules.filter(isFreed).map((rule) => `deduplication ${rule.id}`);
    },
  },
  {
    name: 'obliterate-frees-ids',
    subjects: (it) => it.is('obliterate') && HOLDERS.filter((holder) => it.steadfast.settings[holder] === undefined),
  },
];
