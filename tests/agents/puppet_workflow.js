import { condition, defineSignal, setHandler } from '@temporalio/workflow';
import { WorkflowStream } from '@temporalio/workflow-streams/workflow';

export async function Puppet() {
  const stream = new WorkflowStream();
  let last;
  setHandler(defineSignal('say'), (values, truncate) => {
    for (const value of values) stream.topic('own').publish(value);
    stream.truncate(truncate);
  });
  setHandler(defineSignal('end'), (values) => void (last = values));
  await condition(() => last);
  for (const value of last) stream.topic('own').publish(value);
}
