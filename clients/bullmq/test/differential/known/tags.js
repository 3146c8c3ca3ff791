'use strict';
// Flows whose queues have several tags.
const { tagOf } = require('../../../src/flows');
const { keyOfNode, parentOf } = require('../moment');
const { nodesOf } = require('../operations');

/** The children of this step's flow that Redis has left with another parent, the `former` one. */
function sharedChildren(it) {
  const links = it.is('flow') ? nodesOf(it.step.tree).flatMap((node) => (node.children ?? []).map((child) => [child, node].map(keyOfNode))) : [];
  const all = links.map(([child, parent]) => ({ child, parent, former: it.redis.jobs[child] && parentOf(it.redis.jobs[child]) }));
  return all.filter(({ parent, former }) => former && former !== parent);
}

module.exports = [
  {
    name: 'refused-child-fails-parent',
    subjects(it) {
      // An early BullMQ 5 does not show why a job will fail.
      const isDoomed = (key) => it.profile.isEarly || /was not added: .* has another parent/.test(it.steadfast.jobs[key]?.deferredFailure);
      const isRefused = ({ child, parent, former }) =>
        it.steadfast.jobs[child] && parentOf(it.steadfast.jobs[child]) === former && isDoomed(parent);
      const refused = /cannot be replaced/.test(it.steadfast.result?.error) ? sharedChildren(it).filter(isRefused) : [];
      return refused.flatMap(({ child, parent }) => [parent, `event duplicated ${child}`, 'result']);
    },
  },
  {
    name: 'completed-child-changes-parent',
    subjects(it) {
      const hasMoved = ({ child, parent, former }) => tagOf(child) !== tagOf(former) && it.steadfast.jobs[child] && parentOf(it.steadfast.jobs[child]) === parent;
      const moved = sharedChildren(it).filter((link) => it.were('completed').includes(link.child) && hasMoved(link));
      return moved.flatMap(({ child, parent }) => [`parentKey ${child}`, `event duplicated ${child}`, parent]);
    },
  },
  {
    name: 'order-across-tags',
    subjects(it) {
      const nodes = it.is('flow') ? nodesOf(it.step.tree) : [];
      const added = it.emitted('added', [it.redis]);
      /** The list with a gap for each new job. */
      const placesOf = ({ lists }, queue, state) => lists[queue][state].map((id) => (added.includes(`${queue}/${id}`) ? '' : id)).join();
      const lists = it.profile.queues.flatMap((queue) => ['waiting', 'prioritized'].map((state) => [queue, state]));
      const alike = lists.filter((list) => placesOf(it.redis, ...list) === placesOf(it.steadfast, ...list));
      return new Set(nodes.map(({ queueName }) => tagOf(queueName))).size > 1 && alike.map((list) => `order ${list.join(' ')}`);
    },
  },
];
