const { TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE: namespace, TEMPORAL_API_KEY: apiKey, TEMPORAL_TLS } = process.env;
// Without this variable, the SDK uses TLS if it has a key for another machine.
const tls = TEMPORAL_TLS ? !/^(false|0)$/i.test(TEMPORAL_TLS) : undefined;

export const settings = { address: TEMPORAL_ADDRESS || '127.0.0.1:7233', namespace, apiKey, tls, taskQueue: 'greetings-with-steps' };
