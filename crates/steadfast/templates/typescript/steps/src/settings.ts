const { env } = process;
const address = env.TEMPORAL_ADDRESS || env.STEADFAST_ADDRESS || '127.0.0.1:7233';
const namespace = env.TEMPORAL_NAMESPACE || env.STEADFAST_NAMESPACE;
const apiKey = env.TEMPORAL_API_KEY || env.STEADFAST_API_KEY;
// Without this variable, the SDK uses TLS if it has a key for another machine.
const tls = env.TEMPORAL_TLS ? !/^(false|0)$/i.test(env.TEMPORAL_TLS) : undefined;

export const settings = { address, namespace, apiKey, tls, taskQueue: 'greetings-with-steps' };
