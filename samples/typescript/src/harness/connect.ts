import { setTimeout as sleep } from 'node:timers/promises';

/**
 * A client leaves a silent node of a cluster after 4 seconds, not after 45. A worker has no such setting, and needs the load balancer.
 * Temporal's own server refuses such frequent pings.
 */
export const channelArgs = { 'grpc.keepalive_time_ms': 2000, 'grpc.keepalive_timeout_ms': 2000 };

/** Tries to connect for half a minute, because the server may still be starting. */
export async function withRetries<T>(connect: () => Promise<T>): Promise<T> {
  const deadline = Date.now() + 30_000;
  for (;;) {
    try {
      return await connect();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(300);
    }
  }
}
