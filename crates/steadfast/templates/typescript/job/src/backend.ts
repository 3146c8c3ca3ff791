import { setDefaultBackendFactory } from 'bullmq';
import { steadfast } from 'steadfast-bullmq';

const { STEADFAST_URL: url, TEMPORAL_NAMESPACE: namespace, TEMPORAL_API_KEY: apiKey } = process.env;
setDefaultBackendFactory(steadfast({ url, namespace, apiKey }));
