import { serve } from 'steadfast-workflows';
import { settings } from './settings.js';
import { greet } from './workflows.js';

const worker = await serve({ ...settings, workflows: [greet] });
process.once('SIGTERM', () => worker.stop());
