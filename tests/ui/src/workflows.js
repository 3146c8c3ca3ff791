// The workflows of the browser tests: one for each state that the page of a workflow must tell apart.

import {
  CancellationScope, condition, continueAsNew, defineQuery, defineSignal, defineUpdate, executeChild, isCancellation, proxyActivities,
  setCurrentDetails, setHandler, sleep,
} from '@temporalio/workflow';

const quick = proxyActivities({ startToCloseTimeout: '10m', retry: { maximumAttempts: 1 } });
const stubborn = proxyActivities({
  startToCloseTimeout: '10m',
  scheduleToCloseTimeout: '1h',
  retry: { initialInterval: '100ms', backoffCoefficient: 2, maximumInterval: '5m' },
});
const limited = proxyActivities({
  startToCloseTimeout: '10m',
  retry: { initialInterval: '100ms', backoffCoefficient: 1.5, maximumAttempts: 5 },
});

const status = defineQuery('status', { description: 'Where the workflow is' });
const decide = defineSignal('decide', { description: 'Ends the wait' });
const uploadDocument = defineSignal('uploadDocument');
const setIncome = defineUpdate('setIncome', { description: 'Replaces the income' });

/// Fails for ever at one activity.
export async function OrderPayment(order) {
  let at = 'checking';
  setHandler(status, () => at);
  await quick.checkFraud(order.order);
  await quick.authorizeCard('189.90 EUR');
  at = 'reserving';
  const deadline = sleep('61 minutes', { summary: 'paymentDeadline' });
  await Promise.race([deadline, stubborn.reserveStock({ order: order.order, articles: [{ sku: 'LAMP-03', count: 1 }] })]);
}

/// Waits for a signal.
export async function LoanApproval(loan) {
  let decision;
  let income = 0;
  setHandler(status, () => (decision ? 'decided' : 'waiting for a clerk'));
  setHandler(decide, (value) => void (decision = value));
  setHandler(uploadDocument, () => {});
  setHandler(setIncome, (value) => (income = value), { validator: (value) => { if (value < 0) throw new Error('negative income'); } });
  setCurrentDetails('Score **0.83**, waiting for a clerk');
  await executeChild(CreditCheck, { workflowId: `credit-${loan.applicant}`, args: [loan.applicant] });
  await quick.scoreApplicant(loan.applicant);
  await CancellationScope.cancellable(async () => {
    await Promise.race([condition(() => decision !== undefined), sleep('14 days', { summary: 'patience' })]);
  });
  return { decision, income };
}

export async function CreditCheck(applicant) {
  await quick.scoreApplicant(applicant);
  return { score: 0.83 };
}

/// Fails, and then its compensation fails.
export async function TripBooking(trip) {
  await quick.bookFlight(trip);
  await quick.bookHotel(trip);
  try {
    await limited.bookCar(trip);
  } catch {
    await limited.cancelHotel('H-99231');
  }
}

/// Has many steps that are alike; some of them fail.
export async function Resize(count) {
  const failed = [];
  for (let first = 0; first < count; first += 100) {
    const batch = Array.from({ length: Math.min(100, count - first) }, (_, index) => quick.resize(first + index));
    for (const outcome of await Promise.allSettled(batch)) if (outcome.status === 'rejected') failed.push(outcome.reason);
  }
  return failed.length;
}

/// Echoes whatever it is given, and asks for more of it.
export async function Echo(...values) {
  try {
    return await quick.echo(...values);
  } catch (error) {
    if (isCancellation(error)) throw error;
    await stubborn.fail(String(values[0]));
  }
}

/// Its code fails.
export async function Broken() {
  throw new TypeError('undefined is not a function');
}

/// Ends after some runs.
export async function Chain(runs) {
  if (runs > 1) await continueAsNew(runs - 1);
}

/// Waits for an activity that takes a minute.
export async function Slow() {
  await stubborn.rest();
}
