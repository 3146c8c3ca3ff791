'use strict';
const { keyOf, keyOfNode, parentOf } = require('../moment');
const { nodesOf } = require('../operations');

/** The parents that have stopped waiting in this step. */
const woken = (it) => it.were('waiting-children').filter((key) => it.steadfast.jobs[key] && it.steadfast.jobs[key].state !== 'waiting-children');

module.exports = [
  {
    name: 'events-of-removal',
    passes: true,
    subjects(it) {
      const goneParents = it.gone().filter((key) => it.were('waiting-children').includes(key));
      return it.is('remove', 'removeChildren') && it.profile.weights.flow && ['order of events', ...goneParents];
    },
  },
  {
    name: 'event-of-woken-parent',
    passes: true,
    subjects: (it) => it.is('drain', 'clean', 'obliterate') && woken(it).map((key) => `event waiting ${key}`),
  },
  {
    name: 'event-of-delayed-parent',
    passes: true,
    subjects: (it) => it.were('delayed').filter((key) => it.redis.events.some((event) => keyOf(event) === key && event.prev === 'waiting-children')).map((key) => `event waiting ${key}`),
  },
  {
    name: 'parent-keeps-options',
    subjects(it) {
      const hasOptions = (key) => it.steadfast.jobs[key].priority > 0 || it.emitted('delayed', [it.steadfast]).includes(key);
      return (it.is('detach') || it.gone().length > 0) && woken(it).filter(hasOptions);
    },
  },
  {
    name: 'order-of-woken-parents',
    subjects: (it) => it.is('drain', 'clean', 'obliterate') && woken(it).length > 1 && woken(it).map((key) => `order ${it.steadfast.jobs[key].queue} waiting`),
  },
  {
    name: 'obliterate-takes-parents',
    subjects: (it) => it.is('obliterate') && it.withAncestors(it.were('waiting-children').filter((key) => key.startsWith(`${it.step.queue}/`) && it.redis.jobs[key])),
  },
  {
    name: 'flow-is-atomic',
    subjects(it) {
      const isRefused = /cannot be replaced/.test(it.steadfast.result?.error) && it.steadfast.events.length === 0;
      return it.is('flow') && isRefused && [...nodesOf(it.step.tree).map(keyOfNode), 'result'];
    },
  },
  {
    name: 'child-failed-before',
    subjects(it) {
      const hasOption = ({ opts }) => Object.keys(opts).some((name) => name.endsWith('OnFailure'));
      const children = it.is('flow') ? nodesOf(it.step.tree).filter((node) => hasOption(node) && it.were('failed').includes(keyOfNode(node))) : [];
      return it.withAncestors(children.map(keyOfNode));
    },
  },
  {
    name: 'retry-jobs-leaves-parent',
    subjects(it) {
      const parents = it.is('retryJobs') ? it.were(it.step.state).map((key) => it.redis.jobs[key] && parentOf(it.redis.jobs[key])) : [];
      return parents.filter((key) => key && !it.were('waiting-children').includes(key)).map((key) => `children ${key}`);
    },
  },
];
