import { approval } from './approval/workflow.js';
import { newsletter } from './batch/workflow.js';
import { payment } from './payment/workflow.js';
import { webhook } from './retries/workflow.js';
import { bookTrip } from './saga/workflow.js';

export const workflows = [payment, webhook, approval, bookTrip, newsletter];
