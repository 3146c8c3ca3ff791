import { log, proxyActivities } from '@temporalio/workflow';

export async function Order() {
  log.info('before');
  await proxyActivities({ startToCloseTimeout: '1m' }).charge();
  log.info('after');
}
