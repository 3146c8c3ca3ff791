import { setDefaultBackendFactory } from 'bullmq';
import { steadfast } from 'steadfast-bullmq';

const { env } = process;
const url = env.STEADFAST_URL || undefined;
const namespace = env.TEMPORAL_NAMESPACE || env.STEADFAST_JOBS_NAMESPACE || env.STEADFAST_NAMESPACE || 'default';
const apiKey = env.TEMPORAL_API_KEY || env.STEADFAST_API_KEY;
setDefaultBackendFactory(steadfast({ url, namespace, apiKey }));
