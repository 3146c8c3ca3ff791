// The conformance suite of Durable Streams, for Vitest. STREAMS_URL ends with `/named`.
import { runConformanceTests } from '@durable-streams/server-conformance-tests';

runConformanceTests({ baseUrl: process.env.STREAMS_URL });
